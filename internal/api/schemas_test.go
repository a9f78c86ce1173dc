package api_test

import (
	"regexp"
	"testing"
)

func TestDocumentRefusesMisspeltValues(t *testing.T) {
	t.Parallel()
	schemas := setup(t, nil).doc.Components.Schemas
	for _, c := range []struct{ schema, property, value string }{
		{"TaskResult", "status", "succeeded"},
		{"TaskResult", "cause", "approval"},
		{"TaskResult", "failure_code", "denied"},
		{"TaskEvent", "type", "value"},
		{"StepState", "status", "waiting"},
		{"InboxItem", "status", "unknown"},
		{"ErrorModel", "type", "urn:leasehold:problem:task-conflict"},
	} {
		p := schemas[c.schema].Value.Properties[c.property]
		if p.Ref == "" || p.Value.Description == "" || p.Value.VisitJSON(c.value) != nil || p.Value.VisitJSON(c.value[1:]) == nil {
			t.Errorf("%s.%s is %q, with the values %v and the description %q", c.schema, c.property, p.Ref, p.Value.Enum, p.Value.Description)
		}
	}
	if err := schemas["NewSchedule"].Value.Properties["overlap"].Value.VisitJSON(""); err != nil {
		t.Errorf("a request has become stricter: %v", err)
	}
}

func TestDocumentDescribesAMessage(t *testing.T) {
	t.Parallel()
	if s := setup(t, nil).doc.Components.Schemas["UserMessage"]; s == nil || s.Value.Properties["interrupt"] == nil {
		t.Error("the document has no UserMessage with interrupt")
	}
}

// The descriptions come from Go comments, and become those of the Python and TypeScript types.
func TestDescriptionsNameNothingOfGo(t *testing.T) {
	t.Parallel()
	schemas := setup(t, nil).doc.Components.Schemas
	identifier := regexp.MustCompile(`Package \w+|\b[A-Za-z][a-z]+(\.?[A-Z][a-z]+)+\b`)
	for name, s := range schemas {
		text := s.Value.Description
		for _, p := range s.Value.Properties {
			text += "\n" + p.Value.Description
		}
		for _, word := range identifier.FindAllString(text, -1) {
			if schemas[word] == nil {
				t.Errorf("the description of %s or of a property names %s, which is no schema", name, word)
			}
		}
	}
}
