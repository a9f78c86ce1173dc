package deploy_test

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestDockerfileImagesHaveNoShellAndRunUnprivileged(t *testing.T) {
	t.Parallel()
	_, images, found := strings.Cut(read(t, "../Dockerfile"), "\nFROM scratch AS base\n")
	if !found || !strings.Contains(images, "\nUSER 65532:65532\n") {
		t.Fatal("the base stage must be built from scratch and run as 65532")
	}
	allowed := regexp.MustCompile(`^(FROM base |COPY --from=build (--chown=65532:65532 )?/(out|etc/ssl)/|USER 65532:|(ENV STATE_DIRECTORY=|VOLUME )/var/lib/leasehold|ENTRYPOINT \[|ARG |LABEL |#|\s)`)
	for line := range strings.Lines(images) {
		if !allowed.MatchString(line) {
			t.Errorf("unexpected instruction %q", line)
		}
	}
}

func TestDockerfileUsesTheToolchainOfGoMod(t *testing.T) {
	t.Parallel()
	version := regexp.MustCompile(`(?m)^toolchain go(\S+)$`).FindStringSubmatch(read(t, rootDir+"/go.mod"))[1]
	if !strings.Contains(read(t, "../Dockerfile"), " golang:"+version+" ") {
		t.Errorf("the Dockerfile does not build with Go %s", version)
	}
}

func TestAllBuildsUseTheSameFlags(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"Makefile", ".goreleaser.yaml", "deploy/Dockerfile", "deploy/images/layers.go"} {
		text := read(t, rootDir+"/"+file)
		for _, flag := range []string{"CGO_ENABLED=0", "-trimpath", "-buildvcs=false", "-s -w -X github.com/leasehold/leasehold/internal/app.Version="} {
			if !strings.Contains(text, flag) {
				t.Errorf("%s does not build with %s", file, flag)
			}
		}
	}
}

func TestServeHasAHomeAndKeepsKeysOutOfItsImage(t *testing.T) {
	t.Parallel()
	for file, line := range map[string]string{"Dockerfile": "ENV HOME=/var/lib/leasehold", "leasehold.service": "Environment=HOME=/var/lib/leasehold"} {
		if !strings.Contains(read(t, "../serve/"+file), "\n"+line+"\n") {
			t.Errorf("%s sets no HOME", file)
		}
	}
	if !strings.Contains(read(t, "../serve/compose.yaml"), "- home:/var/lib/leasehold ") {
		t.Error("a deploy with Compose loses the heartbeat file")
	}
	files := map[string]bool{"shop.py": false, "requirements.txt": false, "leasehold.yaml": false, ".env": true, "shop.db": true, "db.sqlite3": true}
	guides := read(t, rootDir+"/docs/guides/agents.md") + read(t, rootDir+"/docs/reference/models.md")
	for _, key := range regexp.MustCompile(`_file: ([\w.-]+)`).FindAllStringSubmatch(guides, -1) {
		files[key[1]] = true
	}
	for file, want := range files {
		ignored := slices.ContainsFunc(strings.Split(read(t, "../serve/.dockerignore"), "\n"), func(pattern string) bool {
			matches, _ := path.Match(strings.TrimPrefix(pattern, "**/"), file)
			return matches
		})
		if ignored != want {
			t.Errorf("%s is ignored: %t", file, ignored)
		}
	}
}
