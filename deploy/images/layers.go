package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	// imageUser is numeric, because Kubernetes can verify runAsNonRoot only for a number.
	imageUser = "65532:65532"
	rootsPath = "/etc/ssl/certs/ca-certificates.crt"
	// stateFolder is where a reconciler without a witness keeps its heartbeat file.
	stateFolder = "/var/lib/leasehold"
)

// builder assembles images from two layers: the root certificates with /tmp and the state folder, and one program.
type builder struct {
	root, version string

	labels map[string]string   // without the prefix org.opencontainers.image.
	layers map[string]v1.Layer // programs, by package and architecture
}

func (b builder) image(ctx context.Context, r recipe, arch string) (v1.Image, error) {
	roots, err := layer(rootsPath, 0o644, rootCertificates(),
		tar.Header{Typeflag: tar.TypeDir, Name: stateFolder[1:] + "/", Mode: 0o755, Uid: 65532, Gid: 65532},
		tar.Header{Typeflag: tar.TypeDir, Name: "var/lib/", Mode: 0o755},
		tar.Header{Typeflag: tar.TypeDir, Name: "var/", Mode: 0o755},
		tar.Header{Typeflag: tar.TypeDir, Name: "tmp/", Mode: 0o1777})
	if err != nil {
		return nil, err
	}
	key := r.pkg + " " + arch
	if b.layers[key] == nil {
		if b.layers[key], err = b.program(ctx, r, arch); err != nil {
			return nil, err
		}
	}
	labels := map[string]string{"org.opencontainers.image.title": r.name}
	for k, v := range b.labels {
		labels["org.opencontainers.image."+k] = v
	}
	config := v1.Config{User: imageUser, Entrypoint: r.entrypoint, Labels: labels, Env: []string{"STATE_DIRECTORY=" + stateFolder}}
	if r.name == "leasehold-reconciler" {
		config.Volumes = map[string]struct{}{stateFolder: {}}
	}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: v1.Time{Time: time.Unix(0, 0).UTC()}, RootFS: v1.RootFS{Type: "layers"},
		Config: config,
	})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(image, roots, b.layers[key])
}

func (b builder) program(ctx context.Context, r recipe, arch string) (_ v1.Layer, err error) {
	temp, err := os.MkdirTemp("", "image-*")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	file := filepath.Join(temp, "program")
	// Without -buildmode, a package that is not main would give an archive and no error.
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-mod=readonly", "-buildmode=exe",
		"-ldflags=-s -w -X github.com/leasehold/leasehold/internal/app.Version="+b.version, "-o", file, r.pkg)
	build.Dir = b.root
	// The builder's own Go settings would change the output.
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+arch, "GOFLAGS=", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, out)
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return layer(r.entrypoint[0], 0o755, content)
}

// layer holds one file, its parents, which root owns, and further folders. All are dated 1970.
func layer(file string, mode int64, content []byte, folders ...tar.Header) (v1.Layer, error) {
	file = strings.TrimPrefix(file, "/")
	headers := []tar.Header{{Typeflag: tar.TypeReg, Name: file, Mode: mode, Size: int64(len(content))}}
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		headers = append(headers, tar.Header{Typeflag: tar.TypeDir, Name: dir + "/", Mode: 0o755})
	}
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	for _, h := range slices.Backward(append(headers, folders...)) {
		if err := w.WriteHeader(&h); err != nil {
			return nil, err
		}
	}
	if _, err := w.Write(content); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
}

// rootCertificates returns Mozilla's roots as pinned by go.mod: the builder's own would differ between machines.
func rootCertificates() []byte {
	var text []byte
	for root := range bundle.Roots() {
		// PEM cannot express a constraint, such as a distrust date.
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}
