//go:build compat

package compat_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	shippedFile = regexp.MustCompile(`^(cmd|internal|pkg|migrations|deploy|clients/python/src)/.*\.(go|html|ya?ml|txt|py)$`)
	goComment   = regexp.MustCompile(`(?m)^\s*//.*`)
	pageLink    = regexp.MustCompile(`(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
)

// Messages, help texts and alerts name pages of the manual. Its layout has been stable since protocol 4.
func TestReleasedLinksLeadToAPage(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 4, func(t *testing.T, release *tree) {
		links := 0
		check(t, fs.WalkDir(os.DirFS(release.Root), ".", func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !shippedFile.MatchString(name) || strings.HasSuffix(name, "_test.go") {
				return err
			}
			for _, link := range pageLink.FindAllStringSubmatch(goComment.ReplaceAllString(readFile(t, release.Root, name), ""), -1) {
				links++
				if !hasSection(link[1], link[2]) {
					t.Errorf("%s of the release names %s, which no longer exists", name, link[0])
				}
			}
			return nil
		}))
		if links == 0 {
			t.Error("the release names no page")
		}
	})
}

// hasSection reports whether a page of the working tree exists, and has the heading of an anchor that is not empty.
func hasSection(page, anchor string) bool {
	text, err := os.ReadFile(filepath.Join(current.Root, page))
	heading := regexp.MustCompile(`(?im)^#+ ` + strings.ReplaceAll(anchor, "-", "[ -]") + `$`)
	return err == nil && (anchor == "" || heading.Match(text))
}
