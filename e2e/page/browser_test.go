package page

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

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

// wait waits until a JavaScript expression is true.
func (b browser) wait(t *testing.T, expression string) {
	t.Helper()
	_, err := chromedp.Run(b, chromedp.Poll[chromedp.Void](expression, chromedp.WithPollingInterval(100*time.Millisecond), chromedp.WithPollingTimeout(harness.ClientTimeout)))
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
