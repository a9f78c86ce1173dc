package architecture_test

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan     = regexp.MustCompile("`[^`\n]*`")
	relativeLink = regexp.MustCompile(`\]\(([^):\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.+)$`)
	punctuation  = regexp.MustCompile(`[^\pL\pN_ -]`)
	// docsPath matches a page named from the root, through "../" or by its URL in this repository.
	docsPath = regexp.MustCompile(`(?:^|[^\w/]|\.\./|leasehold/blob/main/)(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
)

func TestDocumentationLinksResolve(t *testing.T) {
	t.Parallel()
	tree := os.DirFS(".")
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && skippedFolder(name):
			return fs.SkipDir
		case d.IsDir() || path.Dir(name) == "test/architecture": // its fixtures name made-up pages
			return nil
		case !isSource(name) && path.Ext(name) != ".html" && path.Ext(name) != ".ini":
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		for _, target := range brokenLinks(tree, name, string(text)) {
			t.Errorf("%s: broken reference to %s", name, target)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// brokenLinks returns the references in one file that do not resolve, as paths from the root.
func brokenLinks(tree fs.FS, name, text string) (broken []string) {
	check := func(target string) {
		if !resolves(tree, target) {
			broken = append(broken, target)
		}
	}
	if path.Ext(name) == ".md" {
		prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
		for _, m := range relativeLink.FindAllStringSubmatch(prose, -1) {
			if strings.HasPrefix(m[1], "#") {
				check(name + m[1])
			} else {
				check(path.Join(path.Dir(name), m[1]))
			}
		}
		text = relativeLink.ReplaceAllString(text, "]")
	}
	if !strings.Contains(text, "docs/") { // the pattern is slow on a whole tree
		return broken
	}
	for _, m := range docsPath.FindAllStringSubmatch(text, -1) {
		check(m[1])
	}
	return broken
}

// resolves reports whether target's file exists and has its anchor, by GitHub's rules for headings.
func resolves(tree fs.FS, target string) bool {
	file, anchor, hasAnchor := strings.Cut(target, "#")
	if !hasAnchor {
		_, err := fs.Stat(tree, file)
		return err == nil
	}
	text, err := fs.ReadFile(tree, file)
	if err != nil {
		return false
	}
	seen := map[string]int{}
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(text), ""), -1) {
		slug := strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		if n := seen[slug]; anchor == slug || n > 0 && anchor == fmt.Sprintf("%s-%d", slug, n) {
			return true
		}
		seen[slug]++
	}
	return false
}

func TestLinkCheckFindsBrokenReferences(t *testing.T) {
	t.Parallel()
	tree := fstest.MapFS{"docs/a.md": {Data: []byte("# Use `x_y`, now\n## Two\n## Two\n```sh\n# comment\n```\n")}}
	for _, c := range []struct{ name, file, text, want string }{
		{"valid links", "docs/a.md", "[a](#use-x_y-now) [b](../docs/a.md#two-1) [c](../docs)", ""},
		{"code and URLs", "README.md", "`f[T](x)` [a](https://example.com/docs/b.md)\n```go\nf[T](x)\n```", ""},
		{"missing file", "docs/a.md", "[b](b.md)", "docs/b.md"},
		{"missing anchor", "README.md", "[a](docs/a.md#two-2)", "docs/a.md#two-2"},
		{"comment is no heading", "docs/a.md", "[a](#comment)", "docs/a.md#comment"},
		{"path in source", "x/x.go", `// See docs/a.md, docs/b.md and "../docs/c.md".`, "docs/b.md docs/c.md"},
		{"runbook URL", "x.yaml", "url: https://github.com/leasehold/leasehold/blob/main/docs/a.md#x", "docs/a.md#x"},
	} {
		if got := strings.Join(brokenLinks(tree, c.file, c.text), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
