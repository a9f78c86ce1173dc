package main

import (
	"archive/tar"
	"bytes"
	"crypto/x509"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// smallProgram writes a module that compiles quickly. `make test-k8s` builds and runs the real images.
func smallProgram(t *testing.T, source string) string {
	t.Helper()
	dir := t.TempDir()
	for file, text := range map[string]string{"go.mod": "module shop\n\ngo 1.27\n", "main.go": source} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const emptyMain = "package main\n\nfunc main() {}\n"

func TestImagesAreReproducibleAndContainOnlyProgramAndCertificates(t *testing.T) {
	t.Parallel()
	outs := []string{t.TempDir(), t.TempDir()}
	for _, out := range outs {
		if err := run(t.Context(), []string{"-version", "v1", "-out", out, "-program", smallProgram(t, emptyMain)}, io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range recipes(true, false) {
		first, _ := os.ReadFile(filepath.Join(outs[0], r.name+".tar"))
		second, _ := os.ReadFile(filepath.Join(outs[1], r.name+".tar"))
		if len(first) == 0 || !bytes.Equal(first, second) {
			t.Errorf("%s is missing, or differs between builds", r.name)
		}
	}

	image, err := tarball.ImageFromPath(filepath.Join(outs[0], "leasehold-worker.tar"), nil)
	if err != nil {
		t.Fatal(err)
	}
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	if c := config.Config; c.User != "65532:65532" || strings.Join(c.Entrypoint, " ") != "/leasehold process worker" ||
		c.Labels["org.opencontainers.image.version"] != "v1" {
		t.Errorf("configuration %+v", c)
	}
	content := mutate.Extract(image)
	defer content.Close()
	var files []string
	for r := tar.NewReader(content); ; {
		h, err := r.Next()
		if err != nil {
			break
		}
		if h.Typeflag == tar.TypeReg || h.Mode == 0o1777 || h.Uid != 0 {
			files = append(files, "/"+h.Name)
		}
		if text, _ := io.ReadAll(r); "/"+h.Name == rootsPath && !x509.NewCertPool().AppendCertsFromPEM(text) {
			t.Error("the image has no root certificate")
		}
	}
	slices.Sort(files)
	if !slices.Equal(files, []string{rootsPath, "/leasehold", "/tmp", stateFolder}) {
		t.Errorf("the image holds %q", files)
	}
}

func TestImagesArePushedForEachArchitecture(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	server := httptest.NewServer(registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo))))
	defer server.Close()
	var out strings.Builder
	args := []string{"-version", "v1", "-arch", "arm64,amd64", "-registry", server.Listener.Addr().String() + "/shop/", "-program", smallProgram(t, emptyMain)}
	if err := run(t.Context(), args, &out); err != nil {
		t.Fatal(err)
	}
	pushed := strings.Fields(out.String())
	if len(pushed) != 4 {
		t.Fatalf("pushed %q", pushed)
	}
	ref, err := name.NewDigest(pushed[1])
	if err != nil {
		t.Fatal(err)
	}
	index, err := remote.Index(ref)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Index(index); err != nil {
		t.Error(err)
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	var platforms []string
	for _, m := range manifest.Manifests {
		platforms = append(platforms, m.Platform.String())
	}
	if !slices.Equal(platforms, []string{"linux/amd64", "linux/arm64"}) {
		t.Errorf("platforms %q", platforms)
	}
}

func TestImagesRejectInvalidFlags(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ flag, value, want string }{
		{"-version", "v1+build", "is not a tag"},
		{"-arch", "x86_64", `arch "x86_64"`},
		{"-arch", "amd64,arm64", "one architecture"},
		{"-registry", "localhost:1/Upper Case", `registry "localhost:1/Upper Case"`},
		{"-program", filepath.Join(t.TempDir(), "missing"), "program: "},
		{"-program", smallProgram(t, "package library\n"), "main package"},
	} {
		err := run(t.Context(), []string{"-version", "v1", "-out", t.TempDir(), tt.flag, tt.value}, io.Discard)
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s %s: error %v, want %q", tt.flag, tt.value, err, tt.want)
		}
	}
}
