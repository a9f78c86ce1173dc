package store_test

import (
	"strconv"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// blockResources gives the accounts below n one unknown and two prepared operations each, and lets a claim
// walk them. It returns the first prepared operation of each. n is a multiple of 100.
func (b *bundle) blockResources(n int) (next []store.NewOperation) {
	b.t.Helper()
	for batch := range n / 100 {
		accounts, results := make([]string, 100), make([]store.OperationResult, 100)
		for i := range accounts {
			accounts[i] = strconv.Itoa(batch*100 + i)
		}
		b.running().onResource("pay", accounts...)
		for i, c := range b.claim("pay", 100, ttl) {
			results[i] = result(c, protocol.OperationUnknown)
		}
		_, err := b.dispatcher.CompleteOperations(b.ctx, results)
		b.noError(err)
		next = append(next, b.running().onResource("pay", accounts...)...)
		b.running().onResource("pay", accounts...)
	}
	b.asSuperuser(`UPDATE leasehold.tool_operations SET updated_at = updated_at - interval '1 hour' WHERE status = 'prepared'`)
	b.dispatcher = b.open("dispatcher", nil) // without the lower bounds from before the update
	b.wantOnlyClaim("")
	return next
}

// wantOnlyClaim requires that a claim takes the operation, or nothing if it is empty.
func (b *bundle) wantOnlyClaim(want protocol.OperationID) {
	b.t.Helper()
	var got protocol.OperationID
	for _, c := range b.claim("pay", 10, ttl) {
		got += c.Claim.OperationID
	}
	if got != want {
		b.t.Fatalf("claimed %q, want %q", got, want)
	}
}

const freeAccountSQL = `UPDATE leasehold.tool_operations SET status = 'succeeded', revision = revision + 1, resolved_by = 'query',
  next_attempt_at = NULL, attention = NULL WHERE status = 'unknown' AND resource_key = $1`

func TestClaimDoesNotWalkBlockedResourcesAgain(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 100, 2, func(n int) int {
		b := setup(t)
		b.blockResources(n)
		free := b.running().onResource("pay", `"free"`)
		buffers := b.buffers(`SELECT leasehold.claim_operations('x', '{pay}', '{10}', 60000, false, '{}', '{}', '{}', '{}', '{}', '{}', '{}', NULL, NULL, NULL, NULL, NULL)`)
		b.wantOnlyClaim(free[0].ID)
		return buffers
	})
}

func TestFreedResourceIsClaimedAtOnceAndInOrder(t *testing.T) {
	t.Parallel()
	b := setup(t)
	next := b.blockResources(300)
	b.asSuperuser(freeAccountSQL, "250")
	b.wantOnlyClaim(next[250].ID)

	// An uncommitted claim records the resource as blocked while it is being freed.
	b.asSuperuser(`DELETE FROM leasehold.blocked_ranges`)
	tx, err := b.db.Conn(t, "").Begin(b.ctx)
	b.noError(err)
	_, err = tx.Exec(b.ctx, `SELECT leasehold.claim_operations('x', '{pay}', '{10}', 60000, false, '{}', '{}', '{}', '{}', '{}', '{}', '{}', NULL, NULL, NULL, NULL, NULL)`)
	b.noError(err)
	b.asSuperuser(freeAccountSQL, "150")
	b.noError(tx.Commit(b.ctx))
	b.wantOnlyClaim(next[150].ID)
}

func TestLateOperationAmongBlockedOnesIsOnlyDelayed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	next := b.blockResources(100)
	late := func(account string) protocol.OperationID {
		id := b.running().onResource("pay", account)[0].ID
		b.asSuperuser(`UPDATE leasehold.tool_operations SET updated_at = (SELECT updated_at FROM leasehold.tool_operations WHERE operation_id = $2)
		  WHERE operation_id = $1`, string(id), string(next[0].ID))
		return id
	}
	first, second := late(`"a"`), late(`"b"`)
	b.running().onResource("pay", `"a"`) // must not overtake
	b.wantOnlyClaim(first)
	b.asSuperuser(`UPDATE leasehold.blocked_ranges SET found_at = found_at - interval '1 minute'`)
	b.wantOnlyClaim(second)
}
