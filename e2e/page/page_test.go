package page

import (
	"context"
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/meshd-project/meshd/e2e/harness"
)

// The page follows the mesh: nodes that come and go, and a pull with its sources until the image is
// on disk. Through `meshd page`, its user removes the image and brings it back.
func TestPageFollowsMesh(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "chromium")
	m := harness.NewMesh(t, harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("west"))
	img := m.Registry.PushImage(t, "library/page", 11, 48*harness.MiB)
	n := m.Nodes[1]
	b := open(t, "http://"+n.Admin())
	node := func(i int, state string) string {
		return fmt.Sprintf(`[...document.querySelectorAll("#nodes tr")].some(r => r.textContent.includes("%s") && r.textContent.includes("%s"))`, m.Nodes[i].Host, state)
	}
	b.wait(t, node(0, "connected")+" && "+node(2, "connected"))

	// At this rate the pull takes longer than the page may take to show it.
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{Rate: 256 << 10})
	pulled := make(chan error, 1)
	ctx, cancel := context.WithTimeout(context.Background(), 2*harness.ClientTimeout)
	defer cancel()
	go func() { pulled <- harness.HTTPPull(ctx, n.Mirror(), img) }()
	b.wait(t, `/library.page.*(from this zone|from the registry)/s.test(document.querySelector("#arriving").textContent)`)
	b.wait(t, `/library.page.*running.*\d MiB from/s.test(document.querySelector("#past").textContent)`)
	b.picture(t, "pull")
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{})
	harness.Must(t, <-pulled)
	harness.Must(t, m.Nodes[2].Terminate(t, harness.ClientTimeout))
	b.wait(t, `document.querySelector("#arriving").textContent.startsWith("Nothing is arriving")`)
	const here = `/library.page.*48.0 MiB.*complete/s.test(document.querySelector("#cache").textContent)`
	b.wait(t, here)
	b.wait(t, node(2, "gone for"))

	b.do(t, chromedp.Navigate(linkOf(t, n)))
	b.do(t, chromedp.WaitVisible("#cache .change"), chromedp.Evaluate[chromedp.Void](`window.confirm = () => true; document.querySelector("#cache .change").click()`))
	b.wait(t, `!document.querySelector("#cache").textContent.includes("library/page")`)
	b.do(t, chromedp.SetValue("#scope", "here"), chromedp.SendKeys("#image", "page\r"))
	b.wait(t, `/library.page.*100 %.*succeeded/s.test(document.querySelector("#preheats").textContent)`)
	b.do(t, chromedp.Navigate("http://"+n.Admin()))
	b.wait(t, here+` && getComputedStyle(document.querySelector("#cache .change")).display == "none"`)
}
