package wire

import "testing"

func TestErrorHidesAnEscapedKey(t *testing.T) {
	t.Parallel()
	c := call{endpoint: &Endpoint{}, secrets: []string{"ab/cd+ef"}}
	if got := c.redact(`ab\/cd+ef in ?key=ab%2Fcd%2Bef`); got != "[redacted] in ?key=[redacted]" {
		t.Errorf("got %s", got)
	}
}
