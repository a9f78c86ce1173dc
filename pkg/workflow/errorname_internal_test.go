package workflow

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
)

func TestReleasedRecordOfAnAgentReportReplaysAsItsType(t *testing.T) {
	t.Parallel()
	const released = `{"message":"the sub-agent gave no answer",` +
		`"type":"*github.com/leasehold/leasehold/pkg/internal/stepctx.AgentReportError","fields":{"Usage":{"input_tokens":7}}}`
	var rec errorRecord
	if err := json.Unmarshal([]byte(released), &rec); err != nil {
		t.Fatal(err)
	}
	report, ok := errors.AsType[*stepctx.AgentReportError](rec.replay(nil))
	if !ok || report.Usage["input_tokens"] != 7 {
		t.Fatalf("the record replays as %+v", report)
	}
	if written := marshalOrNil(recordError(report, 0, encodeFields)); string(written) != released {
		t.Errorf("the error is now recorded as %s", written)
	}
}
