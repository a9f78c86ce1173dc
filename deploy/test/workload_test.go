package deploy_test

import (
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/internal/config"
)

// workload is what Deployments, StatefulSets and Jobs have in common.
type workload struct {
	name, namespace string
	selector        *metav1.LabelSelector // nil: a Job
	deployment      *appsv1.Deployment    // nil: it is none
	pod             *corev1.PodTemplateSpec
}

func (m *manifest) workloads() []workload {
	var list []workload
	for _, d := range m.deployments {
		list = append(list, workload{d.Name, d.Namespace, d.Spec.Selector, d, &d.Spec.Template})
	}
	for _, s := range m.sets {
		list = append(list, workload{s.Name, s.Namespace, s.Spec.Selector, nil, &s.Spec.Template})
	}
	for _, j := range m.jobs {
		list = append(list, workload{j.Name, j.Namespace, nil, nil, &j.Spec.Template})
	}
	return list
}

func (m *manifest) workload(name string) *workload {
	all := m.workloads()
	if i := slices.IndexFunc(all, func(w workload) bool { return w.name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// ours reports whether it runs a program of the product.
func (w workload) ours() bool { return strings.HasPrefix(w.name, "leasehold-") }

func (w workload) isJob() bool { return w.selector == nil }

func (w workload) container() *corev1.Container { return &w.pod.Spec.Containers[0] }

// containers are all of them, those that run first included.
func (w workload) containers() []*corev1.Container {
	var list []*corev1.Container
	for i := range w.pod.Spec.InitContainers {
		list = append(list, &w.pod.Spec.InitContainers[i])
	}
	for i := range w.pod.Spec.Containers {
		list = append(list, &w.pod.Spec.Containers[i])
	}
	return list
}

func (w workload) volume(name string) *corev1.Volume {
	for i, v := range w.pod.Spec.Volumes {
		if v.Name == name {
			return &w.pod.Spec.Volumes[i]
		}
	}
	return nil
}

// secretName is the Secret that a volume mounts, alone or first in a projection.
func secretName(v corev1.Volume) string {
	switch {
	case v.Secret != nil:
		return v.Secret.SecretName
	case v.Projected != nil:
		return v.Projected.Sources[0].Secret.Name
	}
	return ""
}

// roleOf is the role that a workload of the product logs in with.
func roleOf(w workload) config.Role {
	switch {
	case strings.HasPrefix(w.name, "leasehold-migrate"):
		return config.RoleMigrator
	case w.name == "leasehold-console":
		return config.RoleOperator
	}
	return config.Role(strings.TrimPrefix(w.name, "leasehold-"))
}

// repository and tag of an image.
func repository(image string) string {
	name, _, _ := strings.Cut(path.Base(image), ":")
	return name
}

func tagOf(image string) string {
	_, tag, _ := strings.Cut(path.Base(image), ":")
	return tag
}
