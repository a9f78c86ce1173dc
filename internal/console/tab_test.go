//go:build release && !race

package console_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-rod/rod"
	"github.com/go-rod/rod/lib/input"
	"github.com/go-rod/rod/lib/launcher"
	"github.com/go-rod/rod/lib/proto"
)

// browserTime bounds one subtest. The longest visits dozens of pages, and takes minutes on a busy machine.
const browserTime = 10 * time.Minute

// chromium starts the browser that all pages of a test share.
func chromium(t *testing.T) *rod.Browser {
	t.Helper()
	bin, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("a browser is needed (.ci/setup.sh test installs it): %v", err)
	}
	l := launcher.New().Bin(bin).Leakless(false).NoSandbox(true).Headless(true).
		Set("disable-gpu").Set("disable-dev-shm-usage").Set("disable-backgrounding-occluded-windows").
		Set("disable-renderer-backgrounding").Set("disable-background-timer-throttling")
	address, err := l.Launch()
	if err != nil {
		t.Fatalf("start the browser: %v", err)
	}
	b := rod.New().ControlURL(address)
	if err := b.Connect(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = b.Close()
		l.Kill()
		l.Cleanup()
	})
	return b
}

// tab is a browser page that fails its test on browser errors.
type tab struct {
	*rod.Page

	t      *testing.T
	url    string
	mu     sync.Mutex // guards faults
	faults []string
}

func (s *scene) open(t *testing.T, b *rod.Browser, person, path string) *tab {
	t.Helper()
	tb := newTab(t, b, s.server.URL)
	if err := tb.SetCookies([]*proto.NetworkCookieParam{{Name: "person", Value: person, URL: s.server.URL}}); err != nil {
		t.Fatal(err)
	}
	tb.visit(path)
	return tb
}

// newTab opens a new window without cookies.
func newTab(t *testing.T, b *rod.Browser, url string) *tab {
	t.Helper()
	own, err := b.Timeout(browserTime).Incognito()
	if err != nil {
		t.Fatalf("open a window: %v", err)
	}
	p, err := own.Page(proto.TargetCreateTarget{URL: ""})
	if err != nil {
		t.Fatalf("open a page: %v", err)
	}
	tb := &tab{Page: p, t: t, url: url}
	t.Cleanup(func() { _ = p.Close() })
	wait := p.EachEvent(func(e *proto.RuntimeExceptionThrown) {
		tb.fault("exception: " + e.ExceptionDetails.Text)
	}, func(e *proto.RuntimeConsoleAPICalled) {
		if e.Type == proto.RuntimeConsoleAPICalledTypeError || e.Type == proto.RuntimeConsoleAPICalledTypeAssert {
			text, _ := json.Marshal(e.Args)
			tb.fault("console: " + string(text))
		}
	}, func(e *proto.LogEntryAdded) {
		if e.Entry.Level == proto.LogLogEntryLevelError {
			tb.fault(e.Entry.Text + " " + e.Entry.URL)
		}
	})
	go wait()
	for _, enable := range []func(proto.Client) error{proto.RuntimeEnable{}.Call, proto.LogEnable{}.Call} {
		if err := enable(p); err != nil {
			t.Fatal(err)
		}
	}
	return tb
}

func (tb *tab) fault(text string) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.faults = append(tb.faults, text)
}

// quiet fails the test if the browser has logged an error.
func (tb *tab) quiet() {
	tb.t.Helper()
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, f := range tb.faults {
		tb.t.Errorf("the browser complains: %s", f)
	}
}

// forgive discards the one browser error that a rejected request causes.
func (tb *tab) forgive(text string) {
	tb.t.Helper()
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if len(tb.faults) != 1 || !strings.Contains(tb.faults[0], text) {
		tb.t.Errorf("the browser complains of %q, not of %s alone", tb.faults, text)
	}
	tb.faults = nil
}

func (tb *tab) visit(path string) {
	tb.t.Helper()
	if err := tb.Navigate(tb.url + path); err != nil {
		tb.t.Fatalf("%s: %v", path, err)
	}
	if err := tb.WaitLoad(); err != nil {
		tb.t.Fatalf("%s: %v", path, err)
	}
}

// find returns the element that a user would interact with.
func (tb *tab) find(css string) *rod.Element {
	tb.t.Helper()
	e, err := tb.Element(css)
	if err != nil {
		tb.t.Fatalf("%s: %v", css, err)
	}
	return e
}

func (tb *tab) typeIn(css, text string) {
	tb.t.Helper()
	if err := tb.find(css).Input(text); err != nil {
		tb.t.Fatalf("type into %s: %v", css, err)
	}
}

// submit presses a form's button and waits for the page that follows.
func (tb *tab) submit(css string) {
	tb.t.Helper()
	wait := tb.WaitNavigation(proto.PageLifecycleEventNameLoad)
	if err := tb.find(css).Click(proto.InputMouseButtonLeft, 1); err != nil {
		tb.t.Fatalf("press %s: %v", css, err)
	}
	wait()
}

// follow navigates to a link's current target. A live list could replace the link between finding
// and clicking it.
func (tb *tab) follow(css string) {
	tb.t.Helper()
	wait := tb.WaitNavigation(proto.PageLifecycleEventNameLoad)
	tb.eval("document.querySelector(" + strconv.Quote(css) + ").click(); true")
	wait()
}

// says fails the test unless the page contains text.
func (tb *tab) says(text string) {
	tb.t.Helper()
	body, err := tb.find("body").Text()
	if err != nil || !strings.Contains(body, text) {
		tb.t.Errorf("the page does not say %q (%v):\n%s", text, err, body)
	}
}

// reach presses Tab until the element has the focus, which must be visible.
func (tb *tab) reach(css string) {
	tb.t.Helper()
	for range 40 {
		tb.press(input.Tab)
		switch at := tb.eval(`document.activeElement.matches(` + strconv.Quote(css) + `) ? getComputedStyle(document.activeElement).outlineStyle : ''`); at {
		case "":
		case "solid":
			return
		default:
			tb.t.Errorf("the focus on %s is not seen: outline %s", css, at)
			return
		}
	}
	tb.t.Fatalf("%s cannot be reached with the keyboard", css)
}

func (tb *tab) press(keys ...input.Key) {
	tb.t.Helper()
	if err := tb.Keyboard.Type(keys...); err != nil {
		tb.t.Fatal(err)
	}
}

// enter presses Enter and waits for the page that follows.
func (tb *tab) enter() {
	tb.t.Helper()
	wait := tb.WaitNavigation(proto.PageLifecycleEventNameLoad)
	tb.press(input.Enter)
	wait()
}

// eval runs an expression that may be a promise.
func (tb *tab) eval(js string) string {
	tb.t.Helper()
	r, err := proto.RuntimeEvaluate{Expression: js, AwaitPromise: true, ReturnByValue: true}.Call(tb.Page)
	if err != nil {
		tb.t.Fatalf("evaluate: %v", err)
	}
	if r.ExceptionDetails != nil {
		tb.t.Fatalf("evaluate: %s", r.ExceptionDetails.Exception.Description)
	}
	return r.Result.Value.String()
}

// views are the sizes and colour schemes in which each page is checked.
var views = []struct {
	name   string
	scheme string
	width  int
}{{"light-1280", "light", 1280}, {"dark-1280", "dark", 1280}, {"light-390", "light", 390}, {"dark-390", "dark", 390}}

// checkViews checks a page in every view and saves screenshots.
func (tb *tab) checkViews(src, name string) {
	tb.t.Helper()
	for _, v := range views {
		if err := (proto.EmulationSetEmulatedMedia{Features: []*proto.EmulationMediaFeature{
			{Name: "prefers-color-scheme", Value: v.scheme}, {Name: "prefers-reduced-motion", Value: "reduce"},
		}}).Call(tb.Page); err != nil {
			tb.t.Fatal(err)
		}
		if err := tb.SetViewport(&proto.EmulationSetDeviceMetricsOverride{Width: v.width, Height: 900, DeviceScaleFactor: 1}); err != nil {
			tb.t.Fatal(err)
		}
		if wide := tb.eval(`String(document.documentElement.scrollWidth - document.documentElement.clientWidth)`); wide != "0" {
			tb.t.Errorf("%s, %s: the page is %s px wider than the window", name, v.name, wide)
		}
		// Run axe once for each width and each colour scheme.
		if v.name == "light-1280" || v.name == "dark-390" {
			tb.checkAccessibility(src, name+", "+v.name)
		}
		picture, err := tb.Screenshot(true, &proto.PageCaptureScreenshot{Format: proto.PageCaptureScreenshotFormatPng})
		if err != nil {
			tb.t.Fatalf("%s: picture: %v", name, err)
		}
		dir := filepath.Join("..", "..", "artifacts", "console")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			tb.t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name+"-"+v.name+".png"), picture, 0o644); err != nil {
			tb.t.Fatal(err)
		}
	}
}
