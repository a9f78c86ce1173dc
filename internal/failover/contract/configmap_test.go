package contract_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/failover/configmap"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/testutil/kubetest"
	"github.com/leasehold/leasehold/pkg/store"
)

func configMap(api *kubetest.Server) *contract.ConfigMap {
	return contract.NewConfigMap(kubetest.Name, api.Kubeconfig)
}

func advance(t *testing.T, w contract.Witness, b store.Beat) store.Beat {
	t.Helper()
	kept, err := w.Advance(b)
	if err != nil {
		t.Error(err)
	}
	return kept
}

func TestConfigMapOnlyMovesForward(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	w := configMap(api)
	if b, err := w.Read(); err != nil || b != (store.Beat{}) {
		t.Errorf("empty ConfigMap: %+v, %v", b, err)
	}
	advance(t, w, store.Beat{Incarnation: 1, Number: 1, TopEpoch: 9})
	var writers sync.WaitGroup
	for i := range int64(8) {
		writers.Go(func() { advance(t, configMap(api), store.Beat{Incarnation: 1, Number: 9 - i}) })
	}
	writers.Wait()
	next, highWater, err := contract.Reserve(w, 1)
	if err != nil || next != 2 || highWater.Number != 9 || highWater.TopEpoch != 9 {
		t.Errorf("reserved %d after %+v, %v", next, highWater, err)
	}
	if kept := advance(t, w, store.Beat{Incarnation: 1, Number: 1000}); kept.Incarnation != 2 {
		t.Errorf("an old primary stored %+v", kept)
	}
}

func TestConfigMapWriteRateIsIndependentOfReplicas(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int64{1, 5} {
		api := kubetest.New(t)
		w, start := configMap(api), time.Now()
		b := store.Beat{Incarnation: 1, Lagging: true}
		for i := range 40 * replicas { // 20 s of heartbeats
			b.Number, b.At = i+1, start.Add(time.Duration(i)*500*time.Millisecond/time.Duration(replicas))
			advance(t, w, b)
		}
		if _, updates := api.Object(); updates != 4 {
			t.Errorf("%d replicas made %d updates, want 4", replicas, updates)
		}
		b.Number, b.At = b.Number+1, start.Add(-time.Hour)
		if kept := advance(t, w, b); kept.Number != b.Number {
			t.Errorf("after the clock went back, the witness stays at %+v", kept)
		}
		b.Lagging = false
		if kept := advance(t, w, b); kept.Lagging {
			t.Errorf("the last heartbeat was not confirmed: %+v", kept)
		}
	}
}

func TestConfigMapReadsBackAFailedUpdate(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	api.Fail(kubetest.LoseResponse)
	if next, _, err := contract.Reserve(configMap(api), 1); err != nil || next != 2 {
		t.Errorf("applied update: reserved %d, %v", next, err)
	}
	api.Fail(kubetest.ForbidUpdate)
	if next, _, err := contract.Reserve(configMap(api), 2); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("refused update: reserved %d, %v", next, err)
	}
}

func TestCorruptConfigMapIsNotOverwritten(t *testing.T) {
	t.Parallel()
	api := kubetest.New(t)
	client := configmap.New(kubetest.Name, api.Kubeconfig)
	object, err := client.Get(t.Context())
	if err == nil {
		err = client.Set(t.Context(), object, "beat.json", `{"beat": `)
	}
	if err != nil {
		t.Fatal(err)
	}
	if b, err := configMap(api).Advance(store.Beat{Incarnation: 1, Number: 1}); err == nil || !strings.Contains(err.Error(), "beat.json") {
		t.Errorf("stored %+v, %v", b, err)
	}
}
