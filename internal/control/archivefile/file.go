package archivefile

import (
	"bufio"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

// line is one line of a file: a task, or a row of the preceding task.
type line struct {
	Task *Task `json:"task,omitempty"`
	*Row
}

// write creates the file at path and fills in e.
func (e *Entry) write(path string, next func() (Task, bool, error)) (err error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("make file: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	sum := sha256.New()
	size := &counter{}
	packed := gzip.NewWriter(io.MultiWriter(file, sum, size))
	lines := json.NewEncoder(packed)
	lines.SetEscapeHTML(false)
	for {
		task, more, err := next()
		if err != nil {
			return err
		}
		if !more {
			break
		}
		// Fail now, because this task could never be verified later.
		if err := task.Check(); err != nil {
			return err
		}
		if err := lines.Encode(line{Task: &task}); err != nil {
			return fmt.Errorf("write task: %w", err)
		}
		for _, row := range task.Rows {
			if err := lines.Encode(line{Row: &row}); err != nil {
				return fmt.Errorf("write row: %w", err)
			}
		}
		if e.Tasks == 0 {
			e.First = task.Place
		}
		e.Tasks, e.Rows, e.Last = e.Tasks+1, e.Rows+len(task.Rows), task.Place
	}
	if err := packed.Close(); err != nil {
		return fmt.Errorf("write file: %w", err)
	}
	if err := file.Sync(); err != nil {
		return fmt.Errorf("write file: %w", err)
	}
	e.SHA256, e.Bytes = hex.EncodeToString(sum.Sum(nil)), size.n
	return nil
}

type counter struct{ n int64 }

func (c *counter) Write(b []byte) (int, error) {
	c.n += int64(len(b))
	return len(b), nil
}

// read verifies the file at path against e and each task against its digest. It passes the tasks to
// found.
func (e Entry) read(path string, found func(Task) error) (err error) {
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("open file: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return fmt.Errorf("read file: %w", err)
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != e.SHA256 {
		return fmt.Errorf("it has the SHA-256 %s, and the manifest says %s", got, e.SHA256)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("read file: %w", err)
	}
	packed, err := gzip.NewReader(bufio.NewReader(file))
	if err != nil {
		return fmt.Errorf("read file: %w", err)
	}
	return e.tasks(json.NewDecoder(packed), found)
}

func (e Entry) tasks(lines *json.Decoder, found func(Task) error) error {
	var task *Task
	tasks, rows := 0, 0
	finish := func() error {
		if task == nil {
			return nil
		}
		if err := task.Check(); err != nil {
			return err
		}
		return found(*task)
	}
	for {
		var l line
		switch err := lines.Decode(&l); {
		case errors.Is(err, io.EOF):
			if err := finish(); err != nil {
				return err
			}
			if tasks != e.Tasks || rows != e.Rows {
				return fmt.Errorf("it has %d tasks and %d rows, and the manifest says %d and %d", tasks, rows, e.Tasks, e.Rows)
			}
			return nil
		case err != nil:
			return fmt.Errorf("read file: %w", err)
		case l.Task != nil:
			if err := finish(); err != nil {
				return err
			}
			task = l.Task
			tasks++
		case task == nil || l.Row == nil:
			return errors.New("it has a row of no task")
		default:
			task.Rows = append(task.Rows, *l.Row)
			rows++
		}
	}
}
