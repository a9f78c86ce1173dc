package contract_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func witness(t *testing.T) (*contract.File, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "witness.json")
	return contract.NewFile(path), path
}

func TestAWitnessOnlyMovesForward(t *testing.T) {
	t.Parallel()
	f, _ := witness(t)
	if b, err := f.Read(); err != nil || b != (store.Beat{}) {
		t.Errorf("new: %+v %v", b, err)
	}
	var writers sync.WaitGroup
	for i := range int64(20) {
		writers.Go(func() {
			// Another descriptor of the lock, as another process has.
			if _, err := f.Advance(store.Beat{Incarnation: 1, Number: i, TopEpoch: protocol.Epoch(20 - i)}); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	if b, err := f.Read(); err != nil || b.Number != 19 || b.TopEpoch < 1 {
		t.Errorf("%+v %v", b, err)
	}
	if kept, err := f.Advance(store.Beat{Incarnation: 1, Number: 5}); err != nil || kept.Number != 19 {
		t.Errorf("went back: %+v %v", kept, err)
	}
	next, water, err := contract.Reserve(f, 1)
	if err != nil || next != 2 || water.Number != 19 || water.Incarnation != 1 {
		t.Errorf("reserved %d after %+v, %v", next, water, err)
	}
	// The old primary, still beating.
	if kept, err := f.Advance(store.Beat{Incarnation: 1, Number: 1000}); err != nil || kept.Incarnation != 2 {
		t.Errorf("an old primary moved it: %+v %v", kept, err)
	}
	if next, _, err := contract.Reserve(f, 1); err != nil || next != 3 {
		t.Errorf("reserved again: %d %v", next, err)
	}
}

// What cannot be read is not nothing: a server that lost everything would pass.
func TestAWitnessThatCannotBeReadIsNoNewOne(t *testing.T) {
	t.Parallel()
	f, path := witness(t)
	if err := os.WriteFile(path, []byte(`{"beat": `), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, err := f.Read(); err == nil {
		t.Errorf("half a file: %+v", b)
	}
	if _, err := f.Advance(store.Beat{Incarnation: 1, Number: 1}); err == nil {
		t.Error("half a file was written over")
	}
	if b, err := contract.NewFile(filepath.Join(t.TempDir(), "not-mounted", "w")).Read(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a folder that is not there: %+v %v", b, err)
	}
}

func TestNothingIsMissingOnlyIfNothingCanHaveBeenAcknowledgedAfterTheNewestBeat(t *testing.T) {
	t.Parallel()
	nonce, other := uuid.New(), uuid.New()
	water := store.Beat{Incarnation: 1, Number: 7, Nonce: nonce, LSN: "0/70", Timeline: "1"}
	at := func(change func(*store.Contract)) store.Contract {
		c := store.Contract{State: "open", Durability: store.DurabilityAsynchronous, LSN: "0/99", Replayed: "0/75"}
		c.Live.Timeline = "2"
		c.Beat = store.Beat{Number: 7, Nonce: nonce}
		if change != nil {
			change(&c)
		}
		return c
	}
	for name, tc := range map[string]struct {
		c     store.Contract
		water store.Beat
		want  string
	}{
		"nobody remembers":          {at(nil), store.Beat{}, contract.LossPossible},
		"asynchronous":              {at(nil), water, contract.LossPossible},
		"synchronous":               {at(func(c *store.Contract) { c.Durability = store.DurabilitySynchronous }), water, contract.LossNone},
		"closed, not drained":       {at(func(c *store.Contract) { c.State = "closed" }), water, contract.LossPossible},
		"drained":                   {at(func(c *store.Contract) { c.State, c.Drained = "closed", true }), water, contract.LossNone},
		"drained, and opened again": {at(func(c *store.Contract) { c.State, c.Drained, c.Beat.Number = "closed", true, 5 }), water, contract.LossCertain},
		"a beat is missing":         {at(func(c *store.Contract) { c.Durability, c.Beat.Number = store.DurabilitySynchronous, 6 }), water, contract.LossCertain},
		"another beat":              {at(func(c *store.Contract) { c.Durability, c.Beat.Nonce = store.DurabilitySynchronous, other }), water, contract.LossCertain},
		"less of the log, made longer since": {at(func(c *store.Contract) {
			c.Durability, c.Replayed, c.LSN = store.DurabilitySynchronous, "0/6F", "1/0"
		}), water, contract.LossCertain},
		"a drained dump": {at(func(c *store.Contract) {
			c.Live.System, c.Drained, c.LSN, c.Replayed = "other", true, "0/1", ""
		}), water, contract.LossNone},
		"a dump of a synchronous database": {at(func(c *store.Contract) {
			c.Live.System, c.Durability = "other", store.DurabilitySynchronous
		}), water, contract.LossPossible},
		"an old dump":                 {at(func(c *store.Contract) { c.Live.System, c.Beat.Number = "other", 6 }), water, contract.LossCertain},
		"a copy on the same timeline": {at(func(c *store.Contract) { c.Live.Timeline, c.LSN = "1", "0/6F" }), water, contract.LossCertain},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := contract.Missing(tc.c, tc.water); got.Verdict != tc.want || got.Why == "" {
				t.Errorf("%+v, want %s", got, tc.want)
			}
		})
	}
}
