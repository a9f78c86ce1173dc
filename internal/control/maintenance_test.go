package control

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/store"
)

// These methods have no route, so accessCases cannot cover them.
func TestMaintenanceRefusesLimitedCallers(t *testing.T) {
	t.Parallel()
	service := reflect.ValueOf(New(ledgertest.New(t).Operator, Options{}))
	// With zero values, some methods would return before they reach the database.
	valid := map[reflect.Type]reflect.Value{
		reflect.TypeFor[int]():             reflect.ValueOf(1),
		reflect.TypeFor[store.Retention](): reflect.ValueOf(store.Retention{{After: time.Hour}}),
	}
	for _, p := range []access.Person{{Role: access.Submitter}, {Role: access.Admin, Scope: access.Scope{Tenants: "acme"}}} {
		for method := range reflect.TypeFor[maintenance]().Methods() {
			args := []reflect.Value{reflect.ValueOf(WithCaller(t.Context(), p))}
			for _, in := range slices.Collect(method.Type.Ins())[1:] {
				arg, ok := valid[in]
				if !ok {
					arg = reflect.Zero(in)
				}
				args = append(args, arg)
			}
			results := service.MethodByName(method.Name).Call(args)
			if err, _ := results[len(results)-1].Interface().(error); !errors.Is(err, ErrForbidden) {
				t.Errorf("%s as %s: %v, want ErrForbidden", method.Name, p.Role, err)
			}
		}
	}
}
