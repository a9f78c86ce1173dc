package contract_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func witness(t *testing.T) (*contract.File, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "witness.json")
	return contract.NewFile(path), path
}

func TestFileWitnessOnlyMovesForward(t *testing.T) {
	t.Parallel()
	f, _ := witness(t)
	if b, err := f.Read(); err != nil || b != (store.Beat{}) {
		t.Errorf("new: %+v %v", b, err)
	}
	var writers sync.WaitGroup
	for i := range int64(20) {
		writers.Go(func() {
			// Each call opens the lock file again, as a separate process would.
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
	next, highWater, err := contract.Reserve(f, 1)
	if err != nil || next != 2 || highWater.Number != 19 || highWater.Incarnation != 1 {
		t.Errorf("reserved %d after %+v, %v", next, highWater, err)
	}
	// The old primary still sends heartbeats.
	if kept, err := f.Advance(store.Beat{Incarnation: 1, Number: 1000}); err != nil || kept.Incarnation != 2 {
		t.Errorf("an old primary moved it: %+v %v", kept, err)
	}
	if next, _, err := contract.Reserve(f, 1); err != nil || next != 3 {
		t.Errorf("reserved again: %d %v", next, err)
	}
}

// If an unreadable witness counted as empty, a server that lost everything would pass.
func TestUnreadableWitnessIsNotTreatedAsEmpty(t *testing.T) {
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

func TestMissingRulesOutLossOnlyIfSynchronousOrDrained(t *testing.T) {
	t.Parallel()
	nonce, other := uuid.New(), uuid.New()
	highWater := store.Beat{Incarnation: 1, Number: 7, Nonce: nonce, LSN: "0/70", Timeline: "1"}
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
		c         store.Contract
		highWater store.Beat
		want      string
	}{
		"no witness":                {at(nil), store.Beat{}, contract.LossPossible},
		"asynchronous":              {at(nil), highWater, contract.LossPossible},
		"synchronous":               {at(func(c *store.Contract) { c.Durability = store.DurabilitySynchronous }), highWater, contract.LossNone},
		"closed, not drained":       {at(func(c *store.Contract) { c.State = "closed" }), highWater, contract.LossPossible},
		"drained":                   {at(func(c *store.Contract) { c.State, c.Drained = "closed", true }), highWater, contract.LossNone},
		"drained, and opened again": {at(func(c *store.Contract) { c.State, c.Drained, c.Beat.Number = "closed", true, 5 }), highWater, contract.LossCertain},
		"missing heartbeat":         {at(func(c *store.Contract) { c.Durability, c.Beat.Number = store.DurabilitySynchronous, 6 }), highWater, contract.LossCertain},
		"diverged heartbeat":        {at(func(c *store.Contract) { c.Durability, c.Beat.Nonce = store.DurabilitySynchronous, other }), highWater, contract.LossCertain},
		"missing WAL, then new writes": {at(func(c *store.Contract) {
			c.Durability, c.Replayed, c.LSN = store.DurabilitySynchronous, "0/6F", "1/0"
		}), highWater, contract.LossCertain},
		"a drained dump": {at(func(c *store.Contract) {
			c.Live.System, c.Drained, c.LSN, c.Replayed = "other", true, "0/1", ""
		}), highWater, contract.LossNone},
		"a dump of a synchronous database": {at(func(c *store.Contract) {
			c.Live.System, c.Durability = "other", store.DurabilitySynchronous
		}), highWater, contract.LossPossible},
		"an old dump":                 {at(func(c *store.Contract) { c.Live.System, c.Beat.Number = "other", 6 }), highWater, contract.LossCertain},
		"a copy on the same timeline": {at(func(c *store.Contract) { c.Live.Timeline, c.LSN = "1", "0/6F" }), highWater, contract.LossCertain},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := contract.Missing(tc.c, tc.highWater); got.Verdict != tc.want || got.Why == "" {
				t.Errorf("%+v, want %s", got, tc.want)
			}
		})
	}
}

func TestFileWitnessIsWritableByTheGroupOfItsDirectory(t *testing.T) {
	t.Parallel()
	for mode, shared := range map[os.FileMode]bool{0o770: true, 0o750: false, 0o777 | os.ModeSticky: false} {
		f, path := witness(t)
		err := errors.Join(os.Chmod(filepath.Dir(path), mode),
			os.WriteFile(path+".lock", nil, 0o600),
			os.WriteFile(path+".new", make([]byte, 4096), 0o400)) // left by a crash
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Advance(store.Beat{Incarnation: 1, Number: 7}); err != nil {
			t.Fatal(err)
		}
		if b, err := f.Read(); err != nil || b.Number != 7 {
			t.Errorf("read %+v, %v", b, err)
		}
		for _, name := range []string{path, path + ".lock"} {
			info, err := os.Stat(name)
			if err != nil {
				t.Fatal(err)
			}
			if (info.Mode()&0o060 == 0o060) != shared {
				t.Errorf("in a directory with mode %s, %s has %s", mode, info.Name(), info.Mode())
			}
		}
	}
}
