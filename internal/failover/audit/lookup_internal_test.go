package audit

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func TestFailedLookupShowsItsErrorWithoutSecrets(t *testing.T) {
	t.Setenv("SHOP_KEY", "hunter2")
	fail := func(ctx context.Context, _ int) (int, error) {
		key, _ := tools.Secret{Env: "SHOP_KEY"}.Read(ctx)
		return 0, errors.New("wrong key " + key)
	}
	adapter, _, err := functool.NewWithQuery("charge", functool.Options{}, fail, fail).New("charge", nil, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	l := lookup{
		Auditor: &Auditor{cfg: &config.Config{}, unanswered: map[string]int{}}, finding: &Difference{Tool: "charge"},
		tool: tools.Tool{Adapter: adapter}, request: tools.Request{Body: []byte("1")}, protect: func(o tools.Outcome) tools.Outcome { return o },
	}
	if _, err := l.ask(t.Context()); err == nil || !strings.HasSuffix(err.Error(), "wrong key ***") {
		t.Errorf("the audit reports %v", err)
	}
}
