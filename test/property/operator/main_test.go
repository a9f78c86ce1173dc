//go:build suite

package operator_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, programs)) }

func toJSON[T any](value T) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func fromJSON[T any](text string) (value T) {
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		panic(fmt.Errorf("%w: %s", err, text))
	}
	return value
}

func filter[T any](items []T, keep func(T) bool) []T {
	kept := []T{}
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

func find[T any](items []T, match func(T) bool) (item T, ok bool) {
	i := slices.IndexFunc(items, match)
	if i < 0 {
		return item, false
	}
	return items[i], true
}
