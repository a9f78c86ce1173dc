// Package deploy_test renders every overlay and component, and checks what a cluster does not:
// that policies, timeouts, Secrets and scalers fit each other and the product's configuration.
//
// The test in the folder cluster proves that a cluster admits and starts them.
package deploy_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"
)

const (
	k8sDir  = "../k8s"
	rootDir = "../.."
)

// manifest is one rendered kustomization.
type manifest struct {
	name        string
	namespaces  []*corev1.Namespace
	accounts    []*corev1.ServiceAccount
	configMaps  []*corev1.ConfigMap
	secrets     []*corev1.Secret
	services    []*corev1.Service
	claims      []*corev1.PersistentVolumeClaim
	deployments []*appsv1.Deployment
	sets        []*appsv1.StatefulSet
	jobs        []*batchv1.Job
	budgets     []*policyv1.PodDisruptionBudget
	scalers     []*autoscalingv2.HorizontalPodAutoscaler
	policies    []*networkingv1.NetworkPolicy
	monitors    []*monitoringv1.ServiceMonitor
	rules       []*monitoringv1.PrometheusRule
	scaled      []*scaledObject
	clusters    []*postgresCluster
	// homes are the namespaces of all objects that live in one, by kind and name.
	homes map[string]string
}

// eachManifest runs check on every kustomization, and on the base with each
// component, so that one that no overlay uses is judged as well.
func eachManifest(t *testing.T, check func(t *testing.T, m *manifest)) {
	t.Helper()
	texts, err := rendered()
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range texts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, err := decode(name, text)
			if err != nil {
				t.Fatal(err)
			}
			check(t, m)
		})
	}
}

// overlay is one of them.
func overlay(t *testing.T, name string) *manifest {
	t.Helper()
	texts, err := rendered()
	if err != nil {
		t.Fatal(err)
	}
	m, err := decode(name, texts[name])
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// rendered are the texts of all kustomizations by name, made once. They are found and
// not listed, so that a new one is judged from its first day.
var rendered = sync.OnceValues(func() (map[string]string, error) {
	texts := map[string]string{}
	base := filepath.Join(k8sDir, "base")
	var err error
	if texts["base"], err = render(base); err != nil {
		return nil, err
	}
	for _, folder := range []string{"overlays", "components"} {
		files, err := filepath.Glob(filepath.Join(k8sDir, folder, "*", "kustomization.yaml"))
		if err != nil || len(files) == 0 {
			return nil, fmt.Errorf("find %s: %v, %w", folder, files, err)
		}
		for _, file := range files {
			dir := filepath.Dir(file)
			name := filepath.Base(dir)
			if folder == "components" {
				name = "base with " + name
				texts[name], err = renderWith(base, dir)
			} else {
				texts[name], err = render(dir)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return texts, nil
})

// usedBy are the configurations without which a component is of no use.
var usedBy = map[string]string{
	"callbacks": "tools: [{name: ship, kind: http, callback: {secrets: [{file: /run/secrets/leasehold/tools/ship}]}, " +
		"config: {url: 'https://ship.example.com/orders', capabilities: {class: none, max_request: 30s}}}]\n",
	"tracing": "tracing: {endpoint: 'http://collector.observability.svc:4318'}\n",
}

// renderWith renders the base with one component.
func renderWith(base, component string) (string, error) {
	root, err := os.MkdirTemp("", "leasehold-deploy")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(root)
	var dirs []string
	for _, dir := range []string{base, component} {
		at, err := filepath.Abs(dir)
		if err == nil {
			at, err = filepath.Rel(root, at)
		}
		if err != nil {
			return "", err
		}
		dirs = append(dirs, at)
	}
	if name := filepath.Base(component); name == "submitter" || name == "callback-login" { // they extend the component roles
		dirs[1] = filepath.Join(dirs[1], "..", "roles") + ", " + dirs[1]
	}
	text := fmt.Sprintf("kind: Kustomization\napiVersion: kustomize.config.k8s.io/v1beta1\nresources: [%s]\ncomponents: [%s]\n", dirs[0], dirs[1])
	if cfg, ok := usedBy[filepath.Base(component)]; ok {
		text += "configMapGenerator: [{name: leasehold-config, namespace: leasehold, behavior: replace, files: [config.yaml]}]\n"
		if err := os.WriteFile(filepath.Join(root, "config.yaml"), []byte(cfg), 0o600); err != nil {
			return "", err
		}
	}
	if err := os.WriteFile(filepath.Join(root, "kustomization.yaml"), []byte(text), 0o600); err != nil {
		return "", err
	}
	return render(root)
}

func render(dir string) (string, error) {
	resources, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), dir)
	if err != nil {
		return "", fmt.Errorf("render %s: %w", dir, err)
	}
	text, err := resources.AsYaml()
	return string(text), err
}

// decode refuses a field that the API does not have: a cluster would drop it
// and run without what was meant.
func decode(name, text string) (*manifest, error) {
	m := &manifest{name: name, homes: map[string]string{}}
	for doc := range strings.SplitSeq(text, "\n---\n") {
		var meta metav1.PartialObjectMetadata
		if err := yaml.Unmarshal([]byte(doc), &meta); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if meta.Kind != "Namespace" {
			m.homes[meta.Kind+" "+meta.Name] = meta.Namespace
		}
		var err error
		switch meta.APIVersion + " " + meta.Kind {
		case "v1 Namespace":
			m.namespaces, err = add(m.namespaces, doc)
		case "v1 ServiceAccount":
			m.accounts, err = add(m.accounts, doc)
		case "v1 ConfigMap":
			m.configMaps, err = add(m.configMaps, doc)
		case "v1 Secret":
			m.secrets, err = add(m.secrets, doc)
		case "v1 Service":
			m.services, err = add(m.services, doc)
		case "v1 PersistentVolumeClaim":
			m.claims, err = add(m.claims, doc)
		case "apps/v1 Deployment":
			m.deployments, err = add(m.deployments, doc)
		case "apps/v1 StatefulSet":
			m.sets, err = add(m.sets, doc)
		case "batch/v1 Job":
			m.jobs, err = add(m.jobs, doc)
		case "policy/v1 PodDisruptionBudget":
			m.budgets, err = add(m.budgets, doc)
		case "autoscaling/v2 HorizontalPodAutoscaler":
			m.scalers, err = add(m.scalers, doc)
		case "networking.k8s.io/v1 NetworkPolicy":
			m.policies, err = add(m.policies, doc)
		case "monitoring.coreos.com/v1 ServiceMonitor":
			m.monitors, err = add(m.monitors, doc)
		case "monitoring.coreos.com/v1 PrometheusRule":
			m.rules, err = add(m.rules, doc)
		case "keda.sh/v1alpha1 ScaledObject":
			m.scaled, err = addPart(m.scaled, doc)
		case "postgresql.cnpg.io/v1 Cluster":
			m.clusters, err = addPart(m.clusters, doc)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w in\n%s", name, err, doc)
		}
	}
	return m, nil
}

func add[T any](list []*T, doc string) ([]*T, error) {
	// By the reader of the API's own server, which does not take another letter case.
	text, err := yaml.YAMLToJSONStrict([]byte(doc))
	if err != nil {
		return list, err
	}
	object := new(T)
	strict, err := json.UnmarshalStrict(text, object)
	if err := errors.Join(append(strict, err)...); err != nil {
		return list, err
	}
	return append(list, object), nil
}
