package doctest

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Fence matches a fenced code block. Its groups are the language, the file name and the content.
var Fence = regexp.MustCompile("(?ms)^```(\\w+)(?: file=(\\S+))?\n(.*?)^```$")

// Run runs the code blocks of markdown in one shell, in an empty folder, and returns the output.
func Run(t *testing.T, markdown string, environ []string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "--norc", "-c", script(t, markdown))
	// A process group lets a timeout stop the background jobs too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second
	cmd.Dir = t.TempDir()
	cmd.Env = environ
	out, err := cmd.CombinedOutput()
	if err != nil {
		// The end comes first, because it has the cause and a report may cut long output.
		t.Fatalf("%v, after:\n%s\nThe whole output:\n%s", err, out[max(0, len(out)-3000):], out)
	}
	t.Logf("%s", out)
	return string(out)
}

// script converts Markdown to a shell script that writes its files and runs its commands. A command
// that is followed by a text block is repeated until it prints that text. So a command with side
// effects must have no text block, and runs once.
func script(t *testing.T, text string) string {
	t.Helper()
	var b strings.Builder
	b.WriteString(prelude)
	blocks := Fence.FindAllStringSubmatch(text, -1)
	for i, m := range blocks {
		language, file, content := m[1], m[2], m[3]
		switch {
		case file != "":
			fmt.Fprintf(&b, "cat >%s <<'%s'\n%s%s\n", file, eof, content, eof)
		case language == "text":
			if i == 0 || blocks[i-1][1] != "sh" {
				t.Fatalf("an output without a command: %q", content)
			}
			fmt.Fprintf(&b, "shows %s\n", strings.Join(patterns(content), " "))
		case language != "sh":
			t.Fatalf("unsupported code block %q", m[0])
		case i+1 < len(blocks) && blocks[i+1][1] == "text":
			fmt.Fprintf(&b, "page() {\n%s}\n", content)
		default:
			fmt.Fprintf(&b, "set -x\n%s{ set +x; } 2>/dev/null\n", content)
		}
	}
	return b.String()
}

const eof = "END-OF-THE-FILE"

// prelude defines shows, which on a timeout prints the first missing line and the command's output.
const prelude = `set -eu
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
shows() {
  local until=$((SECONDS + 240)) text lacks pattern
  while :; do
    text=$(page 2>&1) || true
    lacks=
    for pattern in "$@"; do grep -qE -- "$pattern" <<<"$text" || { lacks=$pattern; break; }; done
    [[ -n $lacks ]] || return 0
    if ((SECONDS > until)); then
      printf 'no line like %s in\n%s\n' "$lacks" "$text" >&2
      tail -n 20 *.log .leasehold/*.log >&2 || true
      return 1
    fi
    read -rt 0.3 <> <(:) || true
  done
}
`

// patterns converts each line of expected output to a quoted regular expression, in which "…"
// matches any text.
func patterns(output string) []string {
	var list []string
	for line := range strings.Lines(output) {
		var parts []string
		for part := range strings.SplitSeq(strings.TrimSpace(line), "…") {
			parts = append(parts, regexp.QuoteMeta(strings.TrimSpace(part)))
		}
		list = append(list, "'"+strings.Join(parts, ".*")+"'")
	}
	return list
}
