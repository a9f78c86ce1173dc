package store

import (
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// labelsJSON returns labels as a jsonb parameter, which is NULL if there are none.
func labelsJSON(labels protocol.Labels) *string {
	if len(labels) == 0 {
		return nil
	}
	text, _ := json.Marshal(labels) // a map of strings always encodes
	return jsonText(text)
}

// withLabelFilter appends a label filter to the arguments of a query.
func withLabelFilter(filter string, args ...any) ([]any, error) {
	labels, err := protocol.ParseLabels(filter)
	if err != nil {
		return nil, fmt.Errorf("label filter: %w", err)
	}
	if len(labels) > 0 {
		// A cached generic plan cannot tell a rare label, which needs the index, from a common one.
		args = append([]any{pgx.QueryExecModeExec}, args...)
	}
	return append(args, labelsJSON(labels)), nil
}
