package ledgertest

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// Tool returns an HTTP tool with the capabilities c, for the lab.Tool at url. change, if not nil,
// adjusts its configuration.
func Tool(t testing.TB, url, name string, c tools.Capabilities, slots int, change func(*httptool.Config)) tools.Tool {
	t.Helper()
	cfg, ok := httptool.Factory().Config().(*httptool.Config)
	if !ok {
		t.Fatal("the HTTP tool has another configuration type")
	}
	cfg.URL = strings.TrimRight(url, "/") + "/effects"
	cfg.RemoteID = "/id"
	cfg.Timeout = min(2*time.Second, c.MaxRequest())
	cfg.ConnectTimeout = cfg.Timeout / 2
	cfg.Capabilities = httptool.Promise{
		Class: string(c.Class), ReadOnly: c.ReadOnly, Retention: c.Retention(), MaxRequest: c.MaxRequest(),
		Settle: c.Settle(), AbsenceIsProof: c.AbsenceIsProof, OnCancel: c.OnCancel,
	}
	if c.Class == tools.ClassIdempotencyKey {
		cfg.Key.Header = "Idempotency-Key"
	}
	if c.Query {
		cfg.Query = &httptool.Query{Method: http.MethodGet, URL: cfg.URL}
	}
	if change != nil {
		change(cfg)
	}
	adapter, caps, err := httptool.Factory().New(name, cfg, tools.Deps{})
	if err != nil {
		t.Fatalf("make tool %s: %v", name, err)
	}
	if closer, ok := adapter.(io.Closer); ok {
		t.Cleanup(func() { _ = closer.Close() })
	}
	return tools.Tool{Name: name, Kind: httptool.Kind, Adapter: adapter, Capabilities: caps, Slots: slots}
}

// Registry builds a registry or fails the test.
func Registry(t testing.TB, list ...tools.Tool) *tools.Registry {
	t.Helper()
	reg, err := tools.NewRegistry(list...)
	if err != nil {
		t.Fatal(err)
	}
	return reg
}
