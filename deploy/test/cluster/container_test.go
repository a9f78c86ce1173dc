//go:build k8s

package cluster_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	corev1 "k8s.io/api/core/v1"
)

// anyAddress matches a listen address without a host. Pods share one network, so such addresses
// would collide.
var anyAddress = regexp.MustCompile(`^:\d+$`)

// prepare builds a container's root folder, and a script that runs its arguments there with the
// container's environment. It returns the script followed by the container's command.
func (n *node) prepare(p *pod, c corev1.Container) ([]string, error) {
	image, entrypoint, err := n.pull(c.Image)
	if err != nil {
		return nil, err
	}
	root := n.root(p, c)
	if err := errors.Join(os.MkdirAll(root, 0o755), runProgram("cp", "-rlf", image+"/.", root), n.mount(p, c)); err != nil {
		return nil, err
	}
	local := func(value string) string {
		if anyAddress.MatchString(value) {
			return p.ip.String() + value
		}
		return value
	}
	env := slices.Clone(n.env)
	for _, v := range c.Env {
		if v.ValueFrom != nil { // GOMEMLIMIT
			v.Value = fmt.Sprint(c.Resources.Limits.Memory().Value())
		}
		env = append(env, v.Name+"="+local(v.Value))
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return nil, err
	}
	script := fmt.Sprintf("exec env -i '%s' %s --map-user=65532 --map-group=65532 --root='%s' \"$@\"\n", strings.Join(env, "' '"), unshare, root)
	hosts := fmt.Sprintf("127.0.0.1 postgres.leasehold.svc %s\n%s payments.leasehold.svc\n", databaseHost, n.payments)
	command := append([]string{root + ".sh"}, entrypoint...)
	for _, arg := range c.Args {
		command = append(command, local(arg))
	}
	return command, errors.Join(update(root+".sh", []byte(script)), update(root+".ip", []byte(p.ip.String())), update(root+"/etc/hosts", []byte(hosts)))
}

func (n *node) root(p *pod, c corev1.Container) string {
	return filepath.Join(n.dir, "pods", p.Name, c.Name)
}

// pull unpacks an image once, and returns its folder and entrypoint.
func (n *node) pull(image string) (dir string, entrypoint []string, _ error) {
	n.pulling.Lock()
	defer n.pulling.Unlock()
	dir = filepath.Join(n.dir, "images", url.QueryEscape(image))
	if text, err := os.ReadFile(dir + ".json"); err == nil {
		err = json.Unmarshal(text, &entrypoint)
		return dir, entrypoint, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", nil, err
	}
	entrypoint, err := n.unpack(image, dir)
	if err != nil {
		return "", nil, fmt.Errorf("pull %s: %w", image, err)
	}
	text, _ := json.Marshal(entrypoint)
	return dir, entrypoint, update(dir+".json", text)
}

// unpack never contacts a registry other than the test's own.
func (n *node) unpack(reference, dir string) (entrypoint []string, _ error) {
	tag, err := name.NewTag(reference)
	if err != nil {
		return nil, err
	}
	var image v1.Image
	switch {
	case strings.HasPrefix(reference, "registry.k8s.io/kubectl:"): // use the local kubectl and its libraries
		return []string{"/kubectl"}, runProgram("sh", "-ec", `program=$(command -v kubectl); cp -L "$program" "$1/kubectl"
			for library in /lib*/ld-*.so* $(ldd "$program" | grep -o '/[^ ]*'); do [ ! -e "$library" ] || cp -L --parents "$library" "$1"; done`, "sh", dir)
	case strings.HasPrefix(reference, "127.0.0.1:"):
		image, err = remote.Image(tag, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: runtime.GOARCH}))
	default: // from `kind load`
		image, err = tarball.ImageFromPath(filepath.Join(n.dir, path.Base(tag.RepositoryStr())+".tar"), &tag)
	}
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	content := mutate.Extract(image)
	defer content.Close()
	// Extract with tar, because a concurrent fork could make a program written by this process fail
	// with "text file busy".
	tar := exec.Command("tar", "-x", "-C", dir)
	tar.Stdin = content
	return config.Config.Entrypoint, tar.Run()
}

// mount writes the current content of a container's volumes below its root.
func (n *node) mount(p *pod, c corev1.Container) error {
	for _, m := range c.VolumeMounts {
		dir := filepath.Join(n.root(p, c), m.MountPath)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		v := p.Spec.Volumes[slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]
		files, err := n.files(p, v)
		for file, content := range files {
			err = errors.Join(err, update(filepath.Join(dir, file), content))
		}
		if err != nil {
			return fmt.Errorf("volume %s: %w", m.Name, err)
		}
	}
	return nil
}

func (n *node) files(p *pod, v corev1.Volume) (files map[string][]byte, err error) {
	files = map[string][]byte{}
	add := func(kind, object string, items []corev1.KeyToPath, optional *bool) {
		n.mu.Lock()
		defer n.mu.Unlock()
		data, found := n.objects[kind+"/"+p.Namespace+"/"+object]
		if !found && (optional == nil || !*optional) {
			err = errors.Join(err, fmt.Errorf("%s %s not found", kind, object))
		}
		if len(items) == 0 {
			maps.Copy(files, data)
		}
		for _, item := range items {
			files[item.Path] = data[item.Key]
		}
	}
	switch {
	case v.Secret != nil:
		add("secret", v.Secret.SecretName, v.Secret.Items, v.Secret.Optional)
	case v.ConfigMap != nil:
		add("configmap", v.ConfigMap.Name, v.ConfigMap.Items, v.ConfigMap.Optional)
	case v.Projected != nil:
		for _, s := range v.Projected.Sources {
			switch {
			case s.Secret != nil:
				add("secret", s.Secret.Name, s.Secret.Items, s.Secret.Optional)
			case s.ConfigMap != nil:
				add("configmap", s.ConfigMap.Name, s.ConfigMap.Items, s.ConfigMap.Optional)
			case s.DownwardAPI != nil:
				files["namespace"] = []byte(p.Namespace)
			case s.ServiceAccountToken != nil:
				if p.token == nil {
					var request struct{ Status struct{ Token string } }
					at := "/api/v1/namespaces/" + p.Namespace + "/serviceaccounts/" + p.Spec.ServiceAccountName + "/token"
					if err := n.api.do(http.MethodPost, at, "{}", &request); err != nil {
						return nil, err
					}
					p.token = []byte(request.Status.Token)
				}
				files[s.ServiceAccountToken.Path] = p.token
			}
		}
	}
	if err != nil {
		return nil, err
	}
	return files, nil
}

// update replaces a file atomically if its content differs.
func update(file string, content []byte) error {
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, content) {
		return nil
	}
	return errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file+".new", content, 0o644), os.Rename(file+".new", file))
}

func runProgram(program string, args ...string) error {
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}
