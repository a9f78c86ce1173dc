package dbcall

import "context"

// DescribeSenders returns how this process calls the given tools, as a JSON object, or nil.
type DescribeSenders = func(ctx context.Context, tools []string) *string

// Senders holds a store's [DescribeSenders]. The store embeds it, so that other packages of this module
// can reach the function, also through a user's wrapper of the store, without a public method.
type Senders struct {
	describe *DescribeSenders // the pointer keeps the store comparable
}

// NewSenders wraps describe.
func NewSenders(describe DescribeSenders) Senders { return Senders{&describe} }

func (s Senders) describer() DescribeSenders { return *s.describe }

// HasSenders is a type that embeds [Senders].
type HasSenders interface{ describer() DescribeSenders }

// SendersOf returns the function that h holds.
func SendersOf(h HasSenders) DescribeSenders { return h.describer() }
