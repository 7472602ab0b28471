package page

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/meshd-project/meshd/e2e/harness"
)

// browser is a tab of a real browser without a window.
type browser struct {
	context.Context
}

// open opens a page. The browser ends with the test.
func open(t *testing.T, url string, more ...chromedp.ExecAllocatorOption) browser {
	t.Helper()
	harness.NeedPrograms(t, "chromium")
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath("chromium"), chromedp.UserDataDir(t.TempDir()), chromedp.NoSandbox, // the tests may run as root
		chromedp.WSURLReadTimeout(harness.ClientTimeout))
	life, end := context.WithTimeout(context.Background(), 2*harness.ClientTimeout) // actions have no limit of their own
	t.Cleanup(end)
	ctx, stop := chromedp.NewExecAllocator(life, append(options, more...)...)
	t.Cleanup(stop)
	ctx, closeTab := chromedp.NewContext(ctx)
	t.Cleanup(closeTab)
	b := browser{ctx}
	b.do(t, chromedp.EmulateViewport(1000, 1100), chromedp.Navigate(url))
	return b
}

func (b browser) do(t *testing.T, actions ...chromedp.Action[chromedp.Void]) {
	t.Helper()
	if err := chromedp.Do(b, actions...); err != nil {
		b.picture(t, "failed")
		t.Fatal(err)
	}
}

// untilTrue is a script that ends once the expression %s is true, or fails after %d milliseconds.
const untilTrue = `(async () => {
	for (const begun = Date.now(); !(%s); await new Promise(wake => setTimeout(wake, 100))) {
		if (Date.now() - begun > %d) throw new Error("timeout");
	}
})()`

// wait waits until a JavaScript expression is true. It does not use chromedp.Poll, which on a busy
// machine may ask the previous document just after a page has loaded.
func (b browser) wait(t *testing.T, expression string) {
	t.Helper()
	script := fmt.Sprintf(untilTrue, expression, harness.ClientTimeout.Milliseconds())
	_, err := chromedp.Run(b, chromedp.Evaluate[chromedp.Void](script, chromedp.EvalAwaitPromise))
	if err != nil {
		text, _ := chromedp.Run(b, chromedp.Evaluate[string]("document.body.innerText"))
		b.picture(t, "failed")
		t.Fatalf("not true in time: %s: %v\n%s", expression, err, text)
	}
}

// picture writes a picture of the visible part of the page to the directory in MESHD_PICTURES, if it is set.
func (b browser) picture(t *testing.T, name string) {
	dir := os.Getenv("MESHD_PICTURES")
	if dir == "" {
		return
	}
	png, err := chromedp.Run(b, chromedp.CaptureScreenshot())
	if err != nil {
		t.Log(err)
		return
	}
	if err := os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644); err != nil {
		t.Error(err)
	}
}
