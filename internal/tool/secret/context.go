package secret

import "context"

type redactorKey struct{}

// Track returns a context whose redactor learns the secrets that a user's code reads with it.
func Track(ctx context.Context) (context.Context, *Redactor) {
	r := new(Redactor)
	return context.WithValue(ctx, redactorKey{}, r), r
}

// Tracked returns the redactor of a context from [Track], or else a new one.
func Tracked(ctx context.Context) *Redactor {
	if r, ok := ctx.Value(redactorKey{}).(*Redactor); ok {
		return r
	}
	return new(Redactor)
}

// LearnFrom adds the secrets that other knows.
func (r *Redactor) LearnFrom(other *Redactor) {
	plain, _ := other.secrets()
	for _, secret := range plain {
		r.Learn(secret)
	}
}

// IsEmpty reports whether r knows no secret.
func (r *Redactor) IsEmpty() bool {
	plain, _ := r.secrets()
	return len(plain) == 0
}
