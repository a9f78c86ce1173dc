package config

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const hunter = "hunter2"

func TestSecretIsNeverPrinted(t *testing.T) {
	t.Parallel()
	s := NewSecret(hunter)
	type exported struct{ S Secret }
	type hidden struct{ s Secret }
	var printed strings.Builder
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
		if got := fmt.Sprintf(verb, s); got != masked {
			t.Errorf("%s prints %q", verb, got)
		}
	}
	if j, err := json.Marshal(exported{s}); err != nil || string(j) != `{"S":"***"}` {
		t.Errorf("JSON is %s %v", j, err)
	}
	if y, err := yaml.Marshal(exported{s}); err != nil || string(y) != "s: '***'\n" {
		t.Errorf("YAML is %s %v", y, err)
	}
	for _, v := range []any{s, &s, exported{s}, &exported{s}, hidden{s}, &hidden{s}, []Secret{s}, map[string]Secret{"a": s}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d"} {
			fmt.Fprintf(&printed, verb+"\n", v)
		}
		var log bytes.Buffer
		slog.New(slog.NewJSONHandler(&log, nil)).Info("m", "v", v)
		slog.New(slog.NewTextHandler(&log, nil)).Info("m", "v", v)
		printed.Write(log.Bytes())
		j, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		printed.Write(j)
	}
	y, err := yaml.Marshal(exported{s})
	if err != nil {
		t.Fatal(err)
	}
	printed.Write(y)
	printed.WriteString(fmt.Errorf("login: %v", s).Error())
	for _, form := range []string{hunter, fmt.Sprintf("%x", hunter), fmt.Sprintf("%X", hunter)} {
		if strings.Contains(printed.String(), form) {
			t.Errorf("printed %q in:\n%s", form, printed.String())
		}
	}
	if s.Reveal() != hunter {
		t.Error("lost the text itself")
	}
	if !strings.Contains(printed.String(), masked) {
		t.Error("nothing was printed at all")
	}
}

func TestMaskURL(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"https://app:hunter2@api:8443/v1?mode=test":               "https://app:***@api:8443/v1?mode=test",
		"https://app@api/v1":                                      "https://app@api/v1",
		"https://app:hun@ter2@api/v1":                             "https://app:***@api/v1",
		"https://app:hunter2:x@api/v1":                            "https://app:***@api/v1",
		"https://app:hun/ter2@api/v1":                             "***",
		"https://app:hun?ter2@api/v1":                             "***",
		"https://app@api/v1?a=b&token=hunter2&pass%77ord=hunter2": "https://app@api/v1?a=b&token=***&pass%77ord=***",
	} {
		if got := maskURL(address); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestEffectiveShowsNoSecret(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{
		File: write(t, `
database:
  roles: {worker: {dsn: "postgres://w:hunter2@db/x"}}
tools:
  - name: charge
    kind: http
    config:
      url: https://user:hunter2@example.com/{{id}}
      api_key: hunter2
      env: {DB: "host=db password=pa hunter2", CACHE: "redis://:pa@db/hunter2"}
      password_file: /run/secrets/password
      token_env: CHARGE_TOKEN
      headers:
        - {name: Authorization, value: Bearer hunter2}
        - {name: X-Kind, value: visible}
      auth: &a {client_secret: hunter2}
      again: *a
      tokens: [hunter2, hunter2]
`),
		Environ: []string{"LEASEHOLD_DATABASE_DSN=host=db password=hunter2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	tools, err := c.EffectiveTools()
	if err != nil {
		t.Fatal(err)
	}
	all := fmt.Sprintf("%v\n%+v\n%#v\n%s", c.Effective(), c.Database, c.Database, tools)
	if strings.Contains(all, hunter) {
		t.Errorf("printed the secret:\n%s", all)
	}
	for _, want := range []string{
		"database.dsn *** env", "/run/secrets/password", "CHARGE_TOKEN",
		"visible", "user:***@example.com",
	} {
		if !strings.Contains(all, want) {
			t.Errorf("does not show %s:\n%s", want, all)
		}
	}
}

func TestErrorsOmitSecretValues(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{
		"a number":  "database: {dsn: 12345678}",
		"a list":    "database: {dsn: [hunter2]}",
		"a section": "database: {dsn: {password: hunter2}}",
	} {
		got := problemsOf(t, Options{File: write(t, content)})
		if len(got) != 1 || strings.Contains(got[0], hunter) || strings.Contains(got[0], "12345678") {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestDSNWithAnUnescapedPasswordIsRefusedWithoutQuotingIt(t *testing.T) {
	t.Parallel()
	for dsn, valid := range map[string]bool{
		"postgres://u:a@hunter2@db/x":          false,
		"postgresql://u:a@b?hunter2@db/x":      false,
		"postgres://u:a@b/hunter2@db:5432/x":   false,
		"postgres://u:hunter2/b@db":            false,
		"postgres://u:a%40hunter2@db:5432/x":   true,
		"postgres://u:hunter2@db/my@db":        true,
		"postgres://db:5432/x?user=ann@corp":   true,
		"postgres://u:hunter2@db?user=a@corp":  true,
		"postgres://[::1]:5432/x?user=a@corp":  true,
		"postgres://a:1,b:2/x?user=a@corp":     true,
		"host=db user=a@corp password=a@b/c@d": true,
	} {
		for _, d := range []Database{{DSN: NewSecret(dsn)}, {DSNFile: write(t, dsn)}} {
			_, err := d.ResolveDSN(RoleWorker)
			if (err == nil) != valid || err != nil && (strings.Contains(err.Error(), hunter) || !strings.HasPrefix(err.Error(), "database.dsn")) {
				t.Errorf("%s: %v", dsn, err)
			}
		}
	}
}
