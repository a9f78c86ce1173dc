//go:build compat

package compat_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/lab"
)

// backUp copies the database within its server. No process may be running.
func (d database) backUp() {
	d.t.Helper()
	d.psql("--command", `\connect postgres`,
		"--command", `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = 'leasehold'`,
		"--command", `CREATE DATABASE backup TEMPLATE leasehold`)
}

// restore replaces the database with its copy. The gate then closes.
func (d database) restore() {
	d.t.Helper()
	d.psql("--command", `\connect postgres`,
		"--command", `DROP DATABASE leasehold WITH (FORCE)`, "--command", `ALTER DATABASE backup RENAME TO leasehold`)
	check(d.t, d.cluster.Restart(d.t.Context()))
}

// confirmation is the subject of the question about lost inputs. The subject of any other question is a task.
const confirmation = "inputs"

// recovery is the output of `failover questions`.
type recovery struct {
	Finished  bool
	Pending   int
	Questions []struct {
		ID       string
		Subjects []struct {
			Kind string
			Task string `json:"task_id"`
		}
	}
}

func (s *site) readRecovery() (r recovery) {
	s.t.Helper()
	check(s.t, json.Unmarshal([]byte(s.cli("failover", "questions", "-o", "json")), &r))
	return r
}

// questionIDs returns the id of the question about each subject.
func (r recovery) questionIDs() map[string]string {
	ids := map[string]string{}
	for _, q := range r.Questions {
		for _, s := range q.Subjects {
			ids[cmp.Or(s.Task, s.Kind)] = q.ID
		}
	}
	return ids
}

// awaitQuestions waits until only an operator can take the recovery further, and checks the sorted subjects of its questions.
func (s *site) awaitQuestions(want []string) {
	s.t.Helper()
	var r recovery
	s.Within(lab.Limit, 250*time.Millisecond, fmt.Sprintf("the recovery asks about %q", want), func() bool {
		r = s.readRecovery()
		return r.Pending == 0 && len(r.questionIDs()) >= len(want)
	})
	if got := slices.Sorted(maps.Keys(r.questionIDs())); !slices.Equal(got, want) {
		s.t.Fatalf("the recovery asks about %q", got)
	}
}

func (s *site) answer(subject, answer string) {
	s.t.Helper()
	args := []string{"failover", "answer", s.readRecovery().questionIDs()[subject], answer, "--wait", "0", "--reason", "test"}
	if subject != confirmation {
		args = append(args, "--only", subject)
	}
	s.cli(args...)
}
