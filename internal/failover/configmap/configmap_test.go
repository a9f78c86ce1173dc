package configmap_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/failover/configmap"
	"github.com/leasehold/leasehold/internal/testutil/kubetest"
)

func get(t *testing.T, c *configmap.Client) configmap.Object {
	t.Helper()
	o, err := c.Get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestSetRejectsStaleVersionAndPreservesOtherFields(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	c := configmap.New(kubetest.Name, api.Kubeconfig)
	stale := get(t, c)
	if err := c.Set(t.Context(), stale, "a", "1"); err != nil {
		t.Fatal(err)
	}
	if err := c.Set(t.Context(), stale, "a", "2"); !errors.Is(err, configmap.ErrConflict) {
		t.Errorf("update of a stale version: %v", err)
	}
	if err := c.Set(t.Context(), get(t, c), "b", "3"); err != nil {
		t.Fatal(err)
	}
	if got, _ := api.Object(); !maps.Equal(got.Data, map[string]string{"a": "1", "b": "3"}) || got.Metadata.Labels["app"] != "leasehold" {
		t.Errorf("stored %+v", got)
	}
}

func TestRotatedCredentialsAreLoadedAfterOneFailure(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	c := configmap.New(kubetest.Namespace+"/"+kubetest.Name, api.Kubeconfig)
	get(t, c)
	for name, rotate := range map[string]func(testing.TB){"token": api.RotateToken, "CA": api.RotateCA} {
		rotate(t)
		_, _ = c.Get(t.Context())
		if _, err := c.Get(t.Context()); err != nil {
			t.Errorf("after replacing the %s: %v", name, err)
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	for want, c := range map[string]*configmap.Client{
		"namespaces/leasehold/configmaps/other returned 404 Not Found: refused": configmap.New("other", api.Kubeconfig),
		"namespaces/other/configmaps/witness returned 404":                      configmap.New("other/"+kubetest.Name, api.Kubeconfig),
		"load Kubernetes credentials":                                           configmap.New(kubetest.Name, api.Kubeconfig+".missing"),
	} {
		if _, err := c.Get(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestThrottledRequestIsRepeatedAfterRetryAfter(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	c := configmap.New(kubetest.Name, api.Kubeconfig)
	o := get(t, c)
	api.Fail(kubetest.ThrottleOnce)
	began := time.Now()
	if err := c.Set(t.Context(), o, "a", "1"); err != nil || time.Since(began) < time.Second {
		t.Errorf("Set = %v after %s", err, time.Since(began))
	}
}

func TestNoRequestIsSentBeforeRetryAfter(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	c := configmap.New(kubetest.Name, api.Kubeconfig)
	ctx, stop := context.WithTimeout(t.Context(), 15*time.Second)
	defer stop()
	api.Fail(kubetest.Throttle)
	for range 2 {
		if _, err := c.Get(ctx); err == nil || !strings.Contains(err.Error(), "429") || ctx.Err() != nil {
			t.Fatalf("Get = %v, want the server's refusal before the deadline", err)
		}
		api.Fail(kubetest.None)
	}
}
