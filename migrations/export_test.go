package migrations

import (
	"context"
	"io/fs"
)

// The exports below let tests run their own migration files.
const (
	UpLockID    = int64(upLockID)
	GooseLockID = int64(gooseLockID)
)

// Embedded returns the files that are compiled into every program.
func Embedded() fs.FS { return files }

func UpFiles(ctx context.Context, fsys fs.FS, dsn string, opts Options) (Report, error) {
	return up(ctx, release{fsys, Protocol, MinProtocol, PreviousSchema}, dsn, opts)
}

func StatusFiles(ctx context.Context, fsys fs.FS, dsn string) (State, error) {
	return readStatus(ctx, release{fsys, Protocol, MinProtocol, PreviousSchema}, dsn)
}

// Release is a set of migration files with its own protocol numbers.
type Release struct {
	Files             fs.FS
	Protocol, Minimum int64
	Previous          int64
}

func (r Release) Down(ctx context.Context, dsn string) (Reversal, error) {
	return down(ctx, release{r.Files, r.Protocol, r.Minimum, r.Previous}, dsn, Options{})
}

func (r Release) Up(ctx context.Context, dsn string) (Report, error) {
	return up(ctx, release{r.Files, r.Protocol, r.Minimum, r.Previous}, dsn, Options{})
}

func (r Release) Status(ctx context.Context, dsn string) (State, error) {
	return readStatus(ctx, release{r.Files, r.Protocol, r.Minimum, r.Previous}, dsn)
}
