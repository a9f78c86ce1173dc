// Command images builds the container images without a daemon, and writes or pushes them: `make images`.
// The same sources, version and Go toolchain give the same digests.
//
// It uses go-containerregistry directly, because ko cannot build these images. ko 0.18 needs a base
// image from a registry, and always sets the entrypoint to /ko-app/NAME without arguments. The
// deployment guide runs /leasehold, and a custom program needs the arguments "process ROLE".
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// validTag also keeps quotes and spaces out of the linker's flags.
var validTag = regexp.MustCompile(`^[0-9A-Za-z][0-9A-Za-z.-]{0,63}$`)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "images:", err)
		os.Exit(1)
	}
}

// recipe describes one image.
type recipe struct {
	name       string
	pkg        string   // the main package
	entrypoint []string // its first word is the path of the program
}

// recipes returns the images that the manifests use. A custom program calls command.Main,
// so it serves as every role.
func recipes(custom, examples bool) []recipe {
	list := []recipe{{"leasehold", "./cmd/leasehold", []string{"/leasehold"}}}
	if custom {
		list[0].pkg = "."
	}
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		r := recipe{"leasehold-" + role, "./cmd/" + role, []string{"/" + role}}
		if custom {
			r.pkg, r.entrypoint = ".", []string{"/leasehold", "process", role}
		}
		list = append(list, r)
	}
	if examples && !custom {
		list = append(list, recipe{"leasehold-payments", "./examples/payments", []string{"/payments"}})
	}
	return list
}

// run builds the images, and writes them as archives or pushes them.
func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("images", flag.ContinueOnError)
	root := flags.String("root", ".", "folder of the sources")
	to := flags.String("out", "dist/images", "folder for the archives")
	version := flags.String("version", "", "tag of the images, and version of the programs")
	registry := flags.String("registry", "", "push to this repository prefix instead of writing archives")
	program := flags.String("program", "", "folder of your own main package, which calls command.Main")
	arch := flags.String("arch", runtime.GOARCH, "amd64, arm64, or both with a comma")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if !validTag.MatchString(*version) {
		return fmt.Errorf("version %q is not a tag like v1.2.3", *version)
	}
	arches := slices.Compact(slices.Sorted(strings.SplitSeq(*arch, ",")))
	for _, a := range arches {
		if a != "amd64" && a != "arm64" {
			return fmt.Errorf("arch %q is not amd64 or arm64", a)
		}
	}
	prefix := ""
	if *registry != "" {
		prefix = strings.TrimSuffix(*registry, "/") + "/"
	} else if len(arches) > 1 {
		return errors.New("an archive holds one architecture: choose one, or push to a registry")
	}
	list := recipes(*program != "", *registry == "")
	tags := make([]name.Tag, len(list))
	for i, r := range list {
		var err error
		if tags[i], err = name.NewTag(prefix + r.name + ":" + *version); err != nil {
			return fmt.Errorf("registry %q: %w", *registry, err)
		}
	}

	b := builder{root: *root, version: *version, layers: map[string]v1.Layer{}, labels: map[string]string{
		"source": "https://github.com/leasehold/leasehold", "licenses": "Apache-2.0",
	}}
	if *program != "" {
		if _, err := os.Stat(*program); err != nil {
			return fmt.Errorf("program: %w", err)
		}
		b.root, b.labels = *program, map[string]string{}
	}
	b.labels["version"] = *version
	if revision := revisionOf(ctx, b.root); revision != "" {
		b.labels["revision"] = revision
	}

	for i, r := range list {
		images := make([]v1.Image, len(arches))
		for j, a := range arches {
			var err error
			if images[j], err = b.image(ctx, r, a); err != nil {
				return fmt.Errorf("%s for %s: %w", r.name, a, err)
			}
		}
		var digest v1.Hash
		var err error
		if *registry != "" {
			digest, err = push(ctx, tags[i], images)
		} else {
			digest, err = save(filepath.Join(*to, r.name+".tar"), tags[i], images[0])
		}
		if err != nil {
			return fmt.Errorf("%s: %w", tags[i], err)
		}
		fmt.Fprintf(out, "%s@%s\n", tags[i], digest)
	}
	return nil
}

// revisionOf returns the commit checked out in dir, or "" outside a repository.
func revisionOf(ctx context.Context, dir string) string {
	out, err := exec.CommandContext(ctx, "git", "-C", dir, "rev-parse", "HEAD").Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}

// save writes an archive for `docker load` or `kind load image-archive`.
func save(path string, tag name.Tag, image v1.Image) (v1.Hash, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return v1.Hash{}, err
	}
	if err := tarball.WriteToFile(path, tag, image); err != nil {
		return v1.Hash{}, err
	}
	return image.Digest()
}

// push uploads one image per architecture under one tag, with the credentials of `docker login`.
func push(ctx context.Context, tag name.Tag, images []v1.Image) (v1.Hash, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, image := range images {
		config, err := image.ConfigFile()
		if err != nil {
			return v1.Hash{}, err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}
	if err := remote.WriteIndex(tag, index, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)); err != nil {
		return v1.Hash{}, err
	}
	return index.Digest()
}
