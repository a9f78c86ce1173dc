package agent_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

var picture = agent.Image{MediaType: "image/png", Data: strings.Repeat("QUJD", 10_000)}

func refusesImages(kind agent.ErrorKind) outcome {
	return outcome{err: &agent.ModelError{Kind: kind, Message: "image input is not supported"}}
}

func (s *scene) returnMedia() {
	workflowtest.Stub(s.Env, "pay.refund", func(struct{}) (json.RawMessage, error) {
		return json.RawMessage(strings.ReplaceAll(`{"content":[{"type":"text","text":"The receipt"},{"type":"image","mimeType":"image/png","data":"BYTES"},
			{"type":"audio","mimeType":"audio/wav","data":"BYTES"},{"type":"resource","resource":{"uri":"file:///a.pdf","blob":"BYTES"}}]}`, "BYTES", picture.Data)), nil
	})
}

func TestMediaInAResultIsNeverSentAsText(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("pay_refund", ""), call("other", "")), says("done"))
	s.returnMedia()
	s.run(agent.Input{Images: []agent.Image{{URL: "https://example.com/a.png"}}})
	results := s.messages(agent.RoleTool)
	want := `"[image/png, attached as image 1]","[audio/wav, 30000 bytes, not shown]",`
	if !slices.Equal(results[0].Images, []agent.Image{picture}) || results[1].Images != nil || strings.Contains(results[0].Content, "QUJD") ||
		!strings.Contains(results[0].Content, "The receipt") || !strings.Contains(results[0].Content, want) {
		t.Errorf("%d images with %.400s", len(results[0].Images), results[0].Content)
	}
	if images := s.messages(agent.RoleUser)[0].Images; len(images) != 1 {
		t.Errorf("the prompt has the images %v", images)
	}
}

func TestImageOfAResultIsLeftOutOnlyAfterARejection(t *testing.T) {
	t.Parallel()
	for kind, want := range map[agent.ErrorKind]int{agent.Rejected: 0, agent.Unavailable: 1} {
		s := setup(t, calls(call("pay_refund", "")), refusesImages(kind), says("done"))
		s.returnMedia()
		s.run(agent.Input{})
		if got := s.messages(agent.RoleTool)[0]; len(got.Images) != want || strings.Contains(got.Content, "1 image(s) removed") != (want == 0) {
			t.Errorf("%s: %d images with %q", kind, len(got.Images), got.Content)
		}
	}
}

func TestTaskFailsIfTheImageOfItsPromptIsRefused(t *testing.T) {
	t.Parallel()
	s := setup(t, refusesImages(agent.Rejected), says("a guess"))
	if _, err := s.try(agent.Input{Images: []agent.Image{picture}}); err == nil || !strings.Contains(err.Error(), "image input") {
		t.Errorf("got %v", err)
	}
}
