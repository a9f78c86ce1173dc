package ticket_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"

	"example.com/tickets/ticket"
)

func TestAdapterConforms(t *testing.T) {
	t.Parallel()
	toolstest.Run(t, toolstest.Suite{Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
		desk := newFaultyDesk(t)
		settings := ticket.Factory().Config().(*ticket.Settings)
		settings.Address = desk.address
		adapter, capabilities, err := ticket.Factory().New("tickets.open", settings, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		return desk, tools.Tool{Name: "tickets.open", Adapter: adapter, Capabilities: capabilities, Slots: 1}
	}})
}

func TestSettingsErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	for key, bad := range map[string]ticket.Settings{
		"address":     {Address: "desk", Timeout: 1e9, MaxRequest: 1e9},
		"timeout":     {Address: "desk:1", MaxRequest: 1e9},
		"max_request": {Address: "desk:1", Timeout: 2e9, MaxRequest: 1e9},
	} {
		_, err := ticket.Factory().Describe(&bad)
		if err == nil || err.Error()[:len(key)] != key {
			t.Errorf("%+v: %v, want an error that names %s", bad, err, key)
		}
	}
}

func TestRefusalIsRejectedAndUnreachableDeskIsNotSent(t *testing.T) {
	t.Parallel()
	desk := newFaultyDesk(t)
	for _, c := range []struct {
		name, address, body string
		want                tools.Kind
	}{
		{"refused", desk.address, `{}`, tools.Rejected},
		{"nobody there", "127.0.0.1:1", `{"title":"x"}`, tools.NotSent},
	} {
		settings := &ticket.Settings{Address: c.address, Timeout: 5e9, MaxRequest: 5e9}
		adapter, _, err := ticket.Factory().New("tickets.open", settings, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		got := adapter.Call(t.Context(), tools.Request{OperationID: "op", Digest: "d", Body: []byte(c.body), Attempt: 1})
		if got.Kind != c.want {
			t.Errorf("%s: %+v, want %s", c.name, got, c.want)
		}
	}
}
