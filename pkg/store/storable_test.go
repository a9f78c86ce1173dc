package store_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestStorableValuesRoundTripThroughJSONB(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for name, in := range map[string]string{
		"NUL in a word":          `"a\u0000b"`,
		"a lone high surrogate":  `"\ud800"`,
		"a lone low surrogate":   `["\udc00x"]`,
		"literal backslash text": `"\\u0000"`,
		"a name with NUL":        `{"k\u0000":1}`,
		"the escape itself":      `"\u001a0000"`,
		"big integers":           `[9007199254740993,1499366092322157987,18446744073709551615,12345678901234567890123,-9007199254740993]`,
		"long decimals":          `[50000.0000000000000001,1e-7,0.1]`,
		"an exponent too far":    `1e999999`,
		"emoji":                  `"` + strings.Repeat("😀", 2000) + `"`,
	} {
		t.Run(name, func(t *testing.T) {
			stored, _, err := protocol.ToStorable([]byte(in))
			if err != nil {
				t.Fatal(err)
			}
			h := b.running()
			h.must(store.WriteStep, func(w *store.Write) { w.StepID = "s"; w.Payload = stored })
			st, err := b.worker.ReadRun(b.ctx, h.lease)
			if err != nil {
				t.Fatal(err)
			}
			back, err := protocol.FromStorable(st.Journal[1].Payload)
			if err != nil {
				t.Fatal(err)
			}
			if got, want := compact(t, back), compact(t, []byte(in)); got != want {
				// jsonb writes 1e-7 as 0.0000001, so compare the values.
				if a, errA := protocol.Canonical(back); errA == nil {
					if c, errC := protocol.Canonical([]byte(in)); errC == nil && string(a) == string(c) {
						return
					}
				}
				t.Fatalf("came back as %.200s, was %.200s", got, want)
			}
		})
	}
}

// A limit that confuses bytes with characters can truncate multibyte text or lose its row
// (appstrate/appstrate#1340).
func TestMultibyteTextIsNotTruncated(t *testing.T) {
	t.Parallel()
	b := setup(t)
	text, err := json.Marshal(map[string]string{"text": strings.Repeat("😀", 2000) + strings.Repeat("仕事が終わらない", 400)})
	if err != nil {
		t.Fatal(err)
	}
	h := b.acquire(b.task(func(n *store.NewTask) { n.Input = text }), ttl)
	op := h.plan("charge", "pay", keyed)
	failed := result(b.claim("pay", 1, ttl)[0], protocol.OperationFailedFinal)
	failed.Result, failed.Evidence = text, text
	if out := b.complete(failed); out.Err != nil {
		t.Fatal(out.Err)
	}
	st, err := b.worker.ReadRun(b.ctx, h.lease)
	if err != nil {
		t.Fatal(err)
	}
	h.must(store.WriteFail, func(w *store.Write) { w.Payload = text })
	for what, got := range map[string]string{
		"the run's input":        string(st.Input),
		"the operation's answer": string(st.Operations[op.ID].Result),
		"the evidence":           b.text(`SELECT evidence::text FROM leasehold.operation_journal WHERE to_status = 'failed_final'`),
		"the run's failure":      b.text(`SELECT failure::text FROM leasehold.agent_runs`),
	} {
		if compact(t, []byte(got)) != compact(t, text) {
			t.Errorf("%s is %d bytes, was %d: %.100s", what, len(got), len(text), got)
		}
	}
	if s := b.status(op.ID); s != "failed_final" {
		t.Errorf("the operation is %s", s)
	}
}

func compact(t *testing.T, raw []byte) string {
	t.Helper()
	var out strings.Builder
	dec := json.NewDecoder(strings.NewReader(string(raw)))
	dec.UseNumber()
	for {
		tok, err := dec.Token()
		if err != nil {
			return out.String()
		}
		text, err := json.Marshal(tok)
		if err != nil {
			t.Fatal(err)
		}
		out.Write(text)
		out.WriteByte(' ')
	}
}
