package store

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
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

// maxRareLabel is the number of tasks up to which a label counts as rare.
const maxRareLabel = 1000

// tasksWithRareLabels returns all tasks that have the labels. If there are more than maxRareLabel, rare is false and ids
// is incomplete. The index of labels is unordered, so sorting its matches into a page is cheap only if there are few.
func (s *Store) tasksWithRareLabels(ctx context.Context, labels *string) (ids []string, rare bool, err error) {
	ids, err = query(ctx, s, retried("find labelled tasks", dbquery.LabelledSQL, labels, maxRareLabel+1).byKey(), pgx.RowTo[string])
	return ids, err == nil && len(ids) <= maxRareLabel, err
}
