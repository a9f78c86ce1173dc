package migrations

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// SQL functions and the programs that call them are upgraded at different times, so both declare a
// protocol version. RELEASING.md says when to raise these constants.
const (
	// Protocol is the version that this program and its embedded functions use.
	Protocol = 10
	// MinProtocol is the oldest protocol version that a program may use to call the embedded functions.
	//
	// If it exceeds the previous release's Protocol, that release's processes stop working at the migration.
	MinProtocol = 10
)

// What [Down] returns to. RELEASING.md says when to change these constants.
const (
	// PreviousSchema is the newest schema version of the previous release. Every later schema file has a Down section.
	PreviousSchema = 54
	// previousJournalFormat is the highest journal format that the previous release's workers read.
	previousJournalFormat = 6
)

// ErrSchemaOld means that the database lacks tables or functions that this program needs.
var ErrSchemaOld = errors.New("the database is older than this program: run `leasehold migrate up`")

// ErrProgramOld means that the database no longer supports this program's protocol. Upgrade the
// program. The error matches protocol.ErrConflict.
var ErrProgramOld error = conflictError("this program is too old for the database: start a newer release")

// conflictError matches protocol.ErrConflict but has its own message, because no run is involved.
type conflictError string

func (r conflictError) Error() string { return string(r) }

func (conflictError) Is(target error) bool { return target == protocol.ErrConflict }

// release is a program's migration files and protocol versions.
type release struct {
	files             fs.FS
	protocol, minimum int64
	// previous is the newest schema version of the release before this one.
	previous int64
}

func thisRelease() release {
	return release{files: files, protocol: Protocol, minimum: MinProtocol, previous: PreviousSchema}
}

// Serves returns nil if this program can use the database, and otherwise [ErrSchemaOld] or
// [ErrProgramOld]. A newer database supports every program at or above its minimum protocol.
func (s State) Serves() error {
	switch {
	case s.Speaks < s.Minimum:
		return fmt.Errorf("%w (it uses protocol %d; the database requires at least %d)", ErrProgramOld, s.Speaks, s.Minimum)
	case s.Newer():
		return nil
	case s.Version < s.Target || s.Protocol < s.Speaks:
		return fmt.Errorf("%w (schema version %d, protocol %d; the program has %d and %d)", ErrSchemaOld, s.Version, s.Protocol, s.Target, s.Speaks)
	}
	return nil
}
