//go:build k8s

package cluster_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// prelude replaces what needs a kubelet or kind, and keeps `make` from writing into the repository.
// Functions and variables carry over from one script to the next.
const prelude = `set -aeo pipefail
make() { command make -s -C "$REPOSITORY" "$@" IMAGES="$PWD/dist/images"; }
kind() { cp "$3" "$NODE"; }
kubectl() {
  [[ $3 != logs ]] || { cat "$LOGS/${4#job/}"-*.log; return; } # kubectl -n NAMESPACE logs job/NAME
  [[ $3 == exec ]] || { command kubectl "$@"; return; }
  local pods # kubectl -n NAMESPACE exec -i deployment/NAME -c CONTAINER -- COMMAND
  pods=$(command kubectl -n "$2" get pods -l "app.kubernetes.io/name=${5#deployment/}" --field-selector status.phase=Running \
    -o go-template='{{range .items}}{{if not .metadata.deletionTimestamp}}{{.metadata.name}} {{end}}{{end}}')
  local container=$NODE/pods/${pods%% *}/$7 command=("${@:9}")
  sh "$container.sh" "${command[@]/127.0.0.1/$(<"$container.ip")}" # pods share one loopback interface
}
source state.sh
`

// shell is a user's terminal, in a copy of the manifests.
type shell struct {
	t   *testing.T
	dir string
	env []string
	// blocks holds the guide's command blocks that have not run yet, by heading.
	blocks map[string][]string
}

func newShell(t *testing.T, n *node, page string, replace *strings.Replacer) *shell {
	t.Helper()
	s := &shell{t: t, dir: t.TempDir(), blocks: map[string][]string{}}
	s.env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") || strings.HasPrefix(v, "MAKE") })
	s.env = append(s.env, "REPOSITORY="+repository(t), "NODE="+n.dir, "LOGS="+n.logs, "USER=ann",
		"KUBECONFIG="+n.api.kubeconfig, "KUBECACHEDIR="+t.TempDir(), "DOCKER_CONFIG="+t.TempDir())
	s.write("state.sh", "")
	s.run(`mkdir deploy examples; cp -r "$REPOSITORY"/deploy/{helm,k8s} deploy; cp -r "$REPOSITORY/examples/plans" examples`)
	for section := range strings.SplitSeq(doctest.Read(t, repository(t)+"/docs/operations/"+page+".md"), "\n#") {
		heading, text, _ := strings.Cut(section, "\n")
		s.blocks[strings.TrimLeft(heading, "# ")] = doctest.Blocks(replace.Replace(text), "sh")
	}
	return s
}

func repository(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// next takes the next block of commands below a heading of the guide.
func (s *shell) next(heading string) string {
	s.t.Helper()
	if len(s.blocks[heading]) == 0 {
		s.t.Fatalf("the guide has no further commands under %q", heading)
	}
	block := s.blocks[heading][0]
	s.blocks[heading] = s.blocks[heading][1:]
	return block
}

// follow runs the remaining commands below each heading.
func (s *shell) follow(headings ...string) {
	s.t.Helper()
	for _, heading := range headings {
		for s.run(s.next(heading)); len(s.blocks[heading]) > 0; {
			s.run(s.next(heading))
		}
	}
}

func (s *shell) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

func (s *shell) try(script string) (string, error) {
	limit := waitLimit
	if strings.Contains(script, "make images") {
		limit *= 4 // it may compile everything
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	go func() { // stop waiting once the test has failed, such as after a container crash
		for pause(ctx, poll) {
			if s.t.Failed() {
				cancel()
			}
		}
	}()
	cmd := exec.CommandContext(ctx, "bash", "--norc", "-c", prelude+script+"\n{ declare -f; export -p; } >state.sh")
	cmd.Dir, cmd.Env, cmd.Stdin = s.dir, s.env, strings.NewReader("a password for the console\n")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	began := time.Now()
	out, err := cmd.CombinedOutput()
	if took := time.Since(began); took > 5*time.Second {
		s.t.Logf("%s: %s", took.Round(time.Second), strings.SplitN(script, "\n", 2)[0])
	}
	if err != nil {
		return "", fmt.Errorf("%s\n%w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (s *shell) write(file, content string) {
	s.t.Helper()
	if err := update(filepath.Join(s.dir, file), []byte(content)); err != nil {
		s.t.Fatal(err)
	}
}

// edit replaces pairs of old and new text in a file.
func (s *shell) edit(file string, pairs ...string) {
	s.t.Helper()
	text := doctest.Read(s.t, filepath.Join(s.dir, file))
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(text, pair[0]) {
			s.t.Fatalf("%s has no %q", file, pair[0])
		}
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	s.write(file, text)
}
