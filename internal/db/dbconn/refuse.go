package dbconn

import "context"

type refusalKey struct{}

// WithRefusal returns a context under which the store's calls fail with err and send nothing. A nil
// err lifts the refusal. Package control uses it, so that code that has not checked a caller's scope
// cannot reach the database.
func WithRefusal(ctx context.Context, err error) context.Context {
	return context.WithValue(ctx, refusalKey{}, err)
}

// Refusal returns the error of [WithRefusal], or nil.
func Refusal(ctx context.Context) error {
	err, _ := ctx.Value(refusalKey{}).(error)
	return err
}
