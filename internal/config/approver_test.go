package config

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

// Each adapter copies its capabilities from its own configuration type, so each can lose a key.
func TestEveryKindOfToolKeepsSeparateApprover(t *testing.T) {
	t.Parallel()
	for kind, settings := range map[string]string{
		"http": "url: 'http://127.0.0.1'",
		"exec": "command: [/bin/true]",
		"mcp":  "server: {command: server}",
		"sql":  "dsn: {value_file: " + write(t, "postgres://127.0.0.1/app") + "}, statement: 'SELECT 1'",
	} {
		const entry = "tools: [{name: pay, kind: %s, config: {%s, capabilities: {approval: true, separate_approver: true}}}]"
		cfg, err := Load(Options{File: write(t, fmt.Sprintf(entry, kind, settings))})
		if err != nil {
			t.Fatal(kind, err)
		}
		reg, err := BuildRegistry(cfg, []tools.Factory{httptool.Factory(), exectool.Factory(), mcptool.Factory(), sqltool.Factory()}, tools.Deps{})
		if err != nil {
			t.Fatal(kind, err)
		}
		t.Cleanup(func() { _ = reg.Close() })
		if pay, _ := reg.Get("pay"); !pay.Capabilities.SeparateApprover {
			t.Errorf("%s: %+v", kind, pay.Capabilities)
		}
	}
}
