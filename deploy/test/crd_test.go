package deploy_test

import (
	"sigs.k8s.io/yaml"

	// The test in ./cluster installs these modules' CRDs. Only their smallest packages are
	// imported, so that go.mod keeps them: their types come with whole operators.
	_ "github.com/cloudnative-pg/cloudnative-pg/pkg/versions"
	_ "github.com/kedacore/keda/v2/version"
)

// addPart decodes the fields of a custom resource that T has.
func addPart[T any](list []*T, doc string) ([]*T, error) {
	object := new(T)
	err := yaml.Unmarshal([]byte(doc), object)
	return append(list, object), err
}
