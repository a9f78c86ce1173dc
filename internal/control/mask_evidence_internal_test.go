package control

import (
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestEvidenceHidesOmittedValuesInARawResponse(t *testing.T) {
	t.Parallel()
	unknown := store.OperationView{Hidden: []byte(`{"result":["/address","/codes/1"]}`)}
	pin := &datapolicy.Copies{}
	pin.Learn([]byte(`"4711"`), "")
	for body, want := range map[string]string{
		`{"id": "x", "address": "Main St"}`:                         `{"id": "x", "address": "***"}`,
		`{"data":[{"address":{"a":[1]},"id":1}]}`:                   `{"data":[{"address":"***","id":1}]}`,
		`{"codes":[1,true,3],"old_address":null}`:                   `{"codes":[1,"***",3],"old_address":null}`,
		`{"error":"{\"address\":7}"}`:                               `{"error":"{\"address\":\"***\"}"}`,
		"\uFEFF{\"address\":1}\n{\"address\":2}\n":                  "{\"address\":\"***\"}\n{\"address\":\"***\"}\n",
		`{"id":1,"address":"Main`:                                   `{"id":1,"address":"***"`,
		`{"address":{"city":"Ulm",`:                                 `{"address":"***"`,
		`{"n":NaN,"address":"Ulm"}`:                                 `{"n":"***"`,
		`{"echo":["4711",4711,47110]}`:                              `{"echo":["***","***",47110]}`,
		`{"m":"at Main\u0020St","address":["Main St",123],"n":123}`: `{"m":"at ***","address":"***","n":"***"}`,
		`{"address":1234567,"id":"x"}`:                              `{"address":"***","id":"x"}`,
		`Bad Gateway`:                                               `Bad Gateway`,
	} {
		evidence, _ := json.Marshal(map[string]map[string]string{"answer": {"body": body}})
		events := maskEvents(unknown, []store.OperationEvent{{Evidence: evidence}}, familyMask{copies: []*datapolicy.Copies{pin}})
		var got struct{ Answer struct{ Body string } }
		if err := json.Unmarshal(events[0].Evidence, &got); err != nil || got.Answer.Body != want {
			t.Errorf("%s: got %s, %v; want %s", body, got.Answer.Body, err, want)
		}
	}
}

func TestEvidenceOfAToolWithoutAPolicyHidesItsFamilysValues(t *testing.T) {
	t.Parallel()
	values := &datapolicy.Copies{}
	values.Learn([]byte(`["471", 4000056655665556, "{\"pin\":471,\"name\":\"Ann\"}"]`), "")
	for body, want := range map[string]string{
		`{"pin":"471"}`:                    `{"pin":"***"}`,
		`{"got":{"pin":471,"name":"Ann"}}`: `{"got":"***"`,
		`{"card":***,"pin":"471"}`:         `{"card":"***"`, // a dispatcher has cut the number
		`[error] no such card`:             `[error] no such card`,
	} {
		var event store.RunEvent
		event.Evidence, _ = json.Marshal(map[string]string{"answer": body})
		events := maskRunEvents([]store.OperationView{{}}, []store.RunEvent{event}, familyMask{copies: []*datapolicy.Copies{values}})
		var got struct{ Answer string }
		if err := json.Unmarshal(events[0].Evidence, &got); err != nil || got.Answer != want {
			t.Errorf("%s: got %s, %v; want %s", body, got.Answer, err, want)
		}
	}
}
