package deploy_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const dockerfile = "../Dockerfile"

// image is one stage of the Dockerfile.
type image struct {
	name, from string
	lines      []string // "INSTRUCTION arguments", continuations joined
}

func (i image) get(instruction string) string {
	for _, line := range i.lines {
		if rest, ok := strings.CutPrefix(line, instruction+" "); ok {
			return rest
		}
	}
	return ""
}

func readDockerfile(t *testing.T) []image {
	t.Helper()
	text, err := os.ReadFile(dockerfile)
	if err != nil {
		t.Fatal(err)
	}
	joined := regexp.MustCompile(`\\\n\s*`).ReplaceAllString(string(text), "")
	var images []image
	for line := range strings.Lines(joined) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if f := strings.Fields(line); f[0] == "FROM" {
			f = slices.DeleteFunc(f, func(s string) bool { return strings.HasPrefix(s, "--") })
			images = append(images, image{name: f[3], from: f[1]})
			continue
		}
		last := &images[len(images)-1]
		last.lines = append(last.lines, line)
	}
	return images
}

func stage(t *testing.T, name string) image {
	t.Helper()
	images := readDockerfile(t)
	i := slices.IndexFunc(images, func(i image) bool { return i.name == name })
	if i < 0 {
		t.Fatalf("the Dockerfile has no target %q", name)
	}
	return images[i]
}

// buildCommand is the RUN line that makes the programs.
func buildCommand(t *testing.T) string {
	t.Helper()
	for _, line := range stage(t, "build").lines {
		if run, ok := strings.CutPrefix(line, "RUN "); ok && strings.Contains(run, "go build") {
			return run
		}
	}
	t.Fatal("the Dockerfile builds nothing")
	return ""
}

func TestEveryImageOfTheManifestsIsATargetThatHoldsOnlyItsProgram(t *testing.T) {
	t.Parallel()
	base := stage(t, "base")
	if base.from != "scratch" {
		t.Errorf("images are built from %s, not scratch", base.from)
	}
	if want := strconv.Itoa(unprivileged); base.get("USER") != want+":"+want {
		t.Errorf("images run as %s, pods as %s", base.get("USER"), want)
	}
	// Without them no remote's certificate can be verified.
	if want := "--from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt"; base.get("COPY") != want {
		t.Errorf("images hold %q, want %q", base.get("COPY"), want)
	}
	for _, label := range []string{"version=$VERSION", "revision=$REVISION", "source=https://", "licenses=Apache-2.0"} {
		if !strings.Contains(base.get("LABEL"), "org.opencontainers.image."+label) {
			t.Errorf("images have no label %s, but %q", label, base.get("LABEL"))
		}
	}
	// An ARG ends with its stage: without one of its own the labels stay empty.
	if base.get("ARG") != "VERSION=unknown REVISION=unknown" {
		t.Errorf("images are given %q", base.get("ARG"))
	}
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, image := range images(m) {
			target := stage(t, strings.TrimPrefix(image, "leasehold-"))
			if want := "org.opencontainers.image.title=" + image; target.get("LABEL") != want {
				t.Errorf("target %s has label %q, want %q", target.name, target.get("LABEL"), want)
			}
			if target.from != "base" || target.get("USER") != "" {
				t.Errorf("target %s is from %s with user %q", target.name, target.from, target.get("USER"))
			}
			// Exec form: there is no shell in the image.
			if want := `["/` + target.name + `"]`; target.get("ENTRYPOINT") != want {
				t.Errorf("target %s starts %s, want %s", target.name, target.get("ENTRYPOINT"), want)
			}
			if want := "--from=build /out/" + target.name + " /" + target.name; target.get("COPY") != want {
				t.Errorf("target %s copies %q, want %q", target.name, target.get("COPY"), want)
			}
		}
	})
}

// images are those of the product that a manifest uses.
func images(m *manifest) (list []string) {
	for _, w := range m.workloads() {
		for _, c := range w.containers() {
			if name := repository(c.Image); strings.HasPrefix(name, "leasehold") {
				list = append(list, name)
			}
		}
	}
	return list
}

// What the build command compiles must be in the context that it is given.
func TestTheContextHoldsWhatIsBuilt(t *testing.T) {
	t.Parallel()
	ignore, err := os.ReadFile(dockerfile + ".dockerignore")
	if err != nil {
		t.Fatal(err)
	}
	for _, word := range strings.Fields(buildCommand(t)) {
		folder, ok := strings.CutPrefix(word, "./")
		if !ok {
			continue
		}
		if top, _, _ := strings.Cut(folder, "/"); !strings.Contains(string(ignore), "\n!"+folder+"\n") &&
			!strings.Contains(string(ignore), "\n!"+top+"\n") {
			t.Errorf("%s is not in the context", folder)
		}
	}
}

// Each stage from scratch but for the builder: whatever is copied in has to be named,
// and what would need a shell cannot be there.
func TestNoImageHoldsAShell(t *testing.T) {
	t.Parallel()
	for _, i := range readDockerfile(t) {
		if i.name == "build" {
			continue
		}
		if i.from != "scratch" && i.from != "base" {
			t.Errorf("%s is made from %s", i.name, i.from)
		}
		for _, line := range i.lines {
			switch instruction, _, _ := strings.Cut(line, " "); instruction {
			case "COPY", "USER", "ARG", "LABEL", "ENTRYPOINT":
			default:
				t.Errorf("%s has %q", i.name, line)
			}
		}
	}
}

func TestTheBuilderIsTheModulesGo(t *testing.T) {
	t.Parallel()
	mod, err := os.ReadFile(filepath.Join(rootDir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	version := regexp.MustCompile(`(?m)^toolchain go(\S+)$`).FindSubmatch(mod)
	if version == nil {
		t.Fatal("go.mod names no toolchain")
	}
	if from := stage(t, "build").from; from != "golang:"+string(version[1]) {
		t.Errorf("built from %s, but go.mod asks for %s", from, version[1])
	}
}

func TestTheMakefileBuildsWithTheDockerfilesFlags(t *testing.T) {
	t.Parallel()
	makefile, err := os.ReadFile(filepath.Join(rootDir, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	flags := func(text string) string {
		text = regexp.MustCompile(`\\\n\s*`).ReplaceAllString(text, "")
		text = strings.NewReplacer("$(VERSION)", "$VERSION").Replace(text)
		found := regexp.MustCompile(`go build (-trimpath .*VERSION")`).FindStringSubmatch(text)
		if found == nil {
			t.Fatalf("no go build in %q", text)
		}
		return found[1]
	}
	run := buildCommand(t)
	if !strings.Contains(string(makefile), "CGO_ENABLED=0 go build") || flags(string(makefile)) != flags(run) {
		t.Errorf("make build uses %s, the image %s", flags(string(makefile)), flags(run))
	}
}
