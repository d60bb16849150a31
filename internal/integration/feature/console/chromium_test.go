//go:build servers && unix

package console_test

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

var screenshots = flag.String("screenshots", "", "`directory` in which to save screenshots")

// proxyName is the only name that the browser resolves. It stands for the loopback address.
const proxyName = "console.test"

type object = map[string]any

// browser drives one tab of headless Chromium, with the DevTools protocol over a pipe.
type browser struct {
	*world
	in, out *os.File
	replies *bufio.Reader
	session string
	id      int
}

func newBrowser(w *world) *browser {
	cmd := exec.Command(cmp.Or(os.Getenv("OUTBOXGEN_TEST_CHROMIUM"), "chromium"),
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
		"--disable-background-networking", "--disable-component-update", "--hide-scrollbars",
		"--host-resolver-rules=MAP "+proxyName+" 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
		"--no-proxy-server",
		"--disable-dev-shm-usage", "--remote-debugging-pipe", "--user-data-dir="+w.TempDir())
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	commands, in, err := os.Pipe()
	w.must(err)
	out, replies, err := os.Pipe()
	w.must(err)
	cmd.Args, cmd.ExtraFiles = append(cmd.Args, "about:blank"), []*os.File{commands, replies}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		w.Fatalf("%v; install Chromium, or set OUTBOXGEN_TEST_CHROMIUM", err)
	}
	w.Cleanup(func() {
		_ = errors.Join(syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL), cmd.Wait(), in.Close(),
			out.Close())
	})
	w.must(errors.Join(commands.Close(), replies.Close()))
	b := &browser{world: w, in: in, out: out, replies: bufio.NewReader(out)}
	target := b.call("Target.createTarget", object{"url": "about:blank"})
	target["flatten"] = true
	b.session = b.call("Target.attachToTarget", target)["sessionId"].(string)
	for _, domain := range []string{"Runtime", "Log", "Network"} {
		b.call(domain+".enable", object{})
	}
	b.call("Emulation.setFocusEmulationEnabled", object{"enabled": true})
	b.screen(1360, 900, "light")
	return b
}

// call returns a command's result. Script errors, CSP violations and requests outside the console
// fail the test.
func (b *browser) call(method string, params object) object {
	b.Helper()
	b.id++
	data, err := json.Marshal(
		object{"id": b.id, "method": method, "params": params, "sessionId": b.session})
	b.must(err)
	_, err = b.in.Write(append(data, 0))
	b.must(cmp.Or(err, b.out.SetReadDeadline(time.Now().Add(2*time.Minute))))
	for {
		var m struct {
			ID            int
			Method        string
			Result, Error object
			Params        struct{ Entry, Request struct{ Source, URL string } }
		}
		data, err := b.replies.ReadBytes(0)
		b.must(err)
		b.must(json.Unmarshal(data[:len(data)-1], &m))
		requested := m.Params.Request.URL
		if m.Method == "Runtime.exceptionThrown" || m.Params.Entry.Source == "security" ||
			strings.HasPrefix(requested, "http") && !strings.HasPrefix(requested, b.base) ||
			m.Error != nil && method != "Runtime.evaluate" { // which a navigation can interrupt
			b.Errorf("%s", data)
		}
		if m.ID == b.id {
			return m.Result
		}
	}
}

func (b *browser) eval(script string) any {
	params := object{"expression": script, "awaitPromise": true}
	result, _ := b.call("Runtime.evaluate", params)["result"].(object)
	return result["value"]
}

func (b *browser) until(condition string) {
	b.Helper()
	eventually.True(b, condition, func() bool {
		return b.eval(`document.readyState === "complete" && !!(`+condition+`)`) == true
	})
}

func (b *browser) sees(text string) {
	b.Helper()
	b.until(fmt.Sprintf("document.querySelector('main').innerText.includes(%q)", text))
}

func (b *browser) open(address, text string) {
	b.Helper()
	b.call("Page.navigate", object{"url": b.base + address})
	b.sees(text)
}

func (b *browser) click(selector string) {
	b.Helper()
	b.until(fmt.Sprintf("document.querySelector(%q)", selector))
	b.eval(fmt.Sprintf("document.querySelector(%q).click()", selector))
}

// press types characters; a carriage return is the Enter key.
func (b *browser) press(keys string) {
	for key := range strings.SplitSeq(keys, "") {
		event := object{"type": "keyDown", "key": key, "text": key}
		if key == "\r" {
			event["key"], event["windowsVirtualKeyCode"] = "Enter", 13
		}
		b.call("Input.dispatchKeyEvent", event)
	}
}

func (b *browser) screen(width, height int, scheme string) {
	b.call("Emulation.setDeviceMetricsOverride",
		object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false})
	b.call("Emulation.setEmulatedMedia",
		object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}})
}

// inspect checks the page's layout, escaping and accessibility, and saves a screenshot if asked to.
func (b *browser) inspect(name string) {
	b.Helper()
	b.want(name+" overflows", b.eval("document.documentElement.scrollWidth > innerWidth"), false)
	b.want(name+" has injected markup", b.eval("!!document.querySelector('#injected')"), false)
	b.checkAccessibility(name)
	if *screenshots != "" {
		encoded := b.call("Page.captureScreenshot", object{})["data"].(string)
		image, err := base64.StdEncoding.DecodeString(encoded)
		b.must(cmp.Or(err, os.WriteFile(filepath.Join(*screenshots, name+".png"), image, 0o644)))
	}
}

func (b *browser) checkAccessibility(name string) {
	b.Helper()
	axe, err := os.ReadFile("../../../../.testdeps/npm/node_modules/axe-core/axe.min.js")
	if err != nil {
		b.Fatalf("%v; run scripts/testdeps.sh npm", err)
	}
	b.eval(string(axe))
	// A selection stops live updates, which would replace the nodes under test.
	b.want(name+" violations", b.eval(`getSelection().selectAllChildren(one("h1"));
		axe.run({preload: false}).finally(() => getSelection().empty()).then((r) =>
			r.violations.map((v) => v.id + ": " + v.nodes.map((n) => n.target)).join("; "))`), "")
}
