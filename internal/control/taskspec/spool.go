package taskspec

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// spoolMemory is how many bytes a Spool holds before it uses a file.
	spoolMemory = 32 << 20
	// A batch is one transaction. A task larger than batchBytes is a batch by itself.
	batchTasks = 500
	batchBytes = 4 << 20
)

// Spool holds validated tasks until their whole file is known to be valid. What
// does not fit in memory goes to an unlinked temporary file. The zero value is ready to use.
type Spool struct {
	file    *os.File // the older tasks; nil until needed
	recent  bytes.Buffer
	encoder *gob.Encoder
	count   int
}

// Len returns the number of tasks added.
func (s *Spool) Len() int { return s.count }

// Add appends a task.
func (s *Spool) Add(t store.NewTask) error {
	if s.encoder == nil {
		s.encoder = gob.NewEncoder(&s.recent)
	}
	err := s.encoder.Encode(t)
	if err == nil && s.recent.Len() > spoolMemory {
		err = s.spill()
	}
	if err != nil {
		return fmt.Errorf("buffer tasks in TMPDIR: %w", err)
	}
	s.count++
	return nil
}

func (s *Spool) spill() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "leasehold-tasks-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	_, err = s.recent.WriteTo(s.file)
	return err
}

// EachBatch calls f with all tasks in order, a batch at a time, until f fails.
func (s *Spool) EachBatch(f func([]store.NewTask) error) error {
	var r io.Reader = bytes.NewReader(s.recent.Bytes())
	if s.file != nil {
		r = io.MultiReader(io.NewSectionReader(s.file, 0, math.MaxInt64), r)
	}
	dec := gob.NewDecoder(r)
	var batch []store.NewTask
	size := 0
	for range s.count {
		var t store.NewTask
		if err := dec.Decode(&t); err != nil {
			return fmt.Errorf("read buffered tasks: %w", err)
		}
		if len(batch) == batchTasks || len(batch) > 0 && size+len(t.Input) > batchBytes {
			if err := f(batch); err != nil {
				return err
			}
			batch, size = nil, 0
		}
		batch, size = append(batch, t), size+len(t.Input)
	}
	if len(batch) == 0 {
		return nil
	}
	return f(batch)
}

// Close releases the temporary file.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
	}
}
