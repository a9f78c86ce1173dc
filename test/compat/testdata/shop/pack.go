package shop

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

type label struct {
	Task string `json:"task"`
}

// parcel has each kind of field that a signature describes or leaves out.
type parcel struct {
	label

	Grams    int               `json:"grams"`
	Price    int64             `json:"price,string,omitempty"`
	Fragile  *bool             `json:"fragile,omitempty"`
	Size     [3]float64        `json:"size,omitzero"`
	Customs  map[string]uint16 `json:"customs,omitempty"`
	Contents []parcel          `json:"contents,omitempty"`
	Due      time.Time         `json:"due,omitzero"`
	Printer  netip.Addr        `json:"printer,omitzero"`
	Extra    json.RawMessage   `json:"extra,omitempty"`
	Note     string
	Ignored  string `json:"-"`
	private  string
}

var pack = functool.Define("pack", functool.Options{}, func(ctx context.Context, p parcel) (string, error) {
	packed, err := post(ctx, intent{Task: p.Task})
	return packed.Task, err
})

var packing = workflow.Define("packing", func(ctx context.Context, run *workflow.Run, grams int) (string, error) {
	return pack.Call(ctx, run, "call", parcel{label: label{string(run.TaskID()) + "/call"}, Grams: grams})
})
