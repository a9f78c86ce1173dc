package callbacks_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/callbacks"
)

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func TestServerWithACertificateAcceptsOnlyTLS(t *testing.T) {
	t.Parallel()
	cert, trust := certificate(t)
	b := setup(t, func(o *callbacks.Options) { o.CertFile, o.KeyFile = cert, cert })
	id := b.unknown(tool)
	plain := b.request(about(t, id))
	secure := b.request(about(t, id))
	secure.URL.Scheme = "https"

	client := &http.Client{Transport: &http.Transport{TLSClientConfig: trust}}
	defer client.CloseIdleConnections()
	resp, err := client.Do(secure)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusAccepted {
		t.Errorf("over TLS: %s", resp.Status)
	}
	if resp, err := client.Do(plain); err == nil {
		defer resp.Body.Close()
		if resp.StatusCode < 400 {
			t.Errorf("in the clear: %s", resp.Status)
		}
	} else if strings.Contains(err.Error(), "refused") {
		t.Error(err)
	}
	if got := b.kept(id); got != "evidence succeeded true" {
		t.Errorf("kept %s", got)
	}
}
