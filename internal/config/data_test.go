package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestDataPolicyErrorsNameTheField(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, data, want string }{
		{"a mask that the tool would get", `{request: {/card/number: mask}}`, "tools[0].data: request./card/number: mask is not for requests"},
		{"no action", `{result: {/a: hide}}`, `tools[0].data: result./a: "hide" is not one of store, mask, encrypt, omit-from-logs`},
		{"no pointer", `{result: {a: mask}}`, `result.a: invalid`},
		{"rules about one place", `{request: {/card: encrypt, /card/number: omit-from-logs}}`, "request./card/number: is a part of /card"},
		{"the whole and a part", `{result: {"": mask, /a: encrypt}}`, `result./a: is a part of ""`},
		{"another section", `{answer: {/a: mask}}`, "answer"},
		{"no section", `encrypt`, "must be a section with request, result and evidence"},
		{"what names operations", `{request: {/account: encrypt}}`, "tools.x: data.request./account: encrypt overlaps capabilities.resource_key (/account/id)"},
		{"all right", `{request: {/a: encrypt, /b: omit-from-logs, /c: store}, result: {/a: mask}, evidence: {/body: encrypt}}`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cfg, err := Load(Options{File: write(t, "tools: [{name: x, kind: fake, config: {url: x}, data: "+c.data+"}]\n")})
			if err == nil {
				named := factory()
				named.Describe = func(any) (tools.Capabilities, error) {
					return tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, ResourceKey: "/account/id"}, nil
				}
				_, err = Promises(cfg, []tools.Factory{named}, tools.Deps{})
			}
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(unplaced(err), c.want)) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

// unplaced returns the error's text without file positions.
func unplaced(err error) string {
	return regexp.MustCompile(` \([^ ]*:\d+\)`).ReplaceAllString(err.Error(), "")
}

func TestEncryptionRequiresKeysAndKeysAreNotPrinted(t *testing.T) {
	t.Parallel()
	sets, err := datapolicy.NewKeysets()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range map[string][]byte{"seal": sets.Seal, "open": sets.Open, "digest": sets.Digest} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const encrypting = "tools: [{name: x, kind: fake, config: {url: x}, data: {request: {/card: encrypt}}}]\n"
	keys := func(list ...string) string {
		out := "data:\n"
		for _, k := range list {
			out += "  " + strings.ReplaceAll(k, "DIR", dir) + "\n"
		}
		return out
	}
	const seal, open, digest = "seal_keyset_file: DIR/seal", "open_keyset_file: DIR/open", "digest_keyset_file: DIR/digest"
	for _, c := range []struct{ name, yaml, worker, dispatcher string }{
		{"nothing to encrypt, no keys", "log: {level: info}\n", "", ""},
		{"no keys", encrypting, "tools.x: data.request./card: encrypt needs data.seal_keyset and", "tools.x: data.request./card: encrypt needs data.seal_keyset, data.open_keyset"},
		{"the public half", encrypting + keys(seal, digest), "", "needs data.seal_keyset, data.open_keyset"},
		{"all", encrypting + keys(seal, open, digest), "", ""},
		{"the worker does not read the private half", encrypting + keys(seal, digest, "open_keyset_file: /nowhere"), "", "data.open_keyset_file: open /nowhere"},
		{"the wrong half", encrypting + keys("seal_keyset_file: DIR/open", open, digest), "data.seal_keyset: is not a Tink keyset of public keys", "data.seal_keyset"},
		{"no client for the KMS", encrypting + keys(seal, open, digest, "kms_uri: gcp-kms://k"), "", `data.kms_uri: no client for "gcp-kms://k" is linked`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cfg, err := Load(Options{File: write(t, c.yaml)})
			if err != nil {
				t.Fatal(err)
			}
			_, worker := cfg.Sealer(t.Context())
			_, dispatcher := cfg.Guards(t.Context())
			for _, got := range []struct {
				err  error
				want string
			}{{worker, c.worker}, {dispatcher, c.dispatcher}} {
				if (got.err == nil) != (got.want == "") || got.err != nil && !strings.Contains(unplaced(got.err), got.want) {
					t.Errorf("got %v, want %q", got.err, got.want)
				}
			}
		})
	}
	cfg, err := Load(Options{Environ: []string{"LEASEHOLD_DATA_OPEN_KEYSET=" + string(sets.Open)}})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range cfg.Effective() {
		if s.Key == "data.open_keyset" && s.Value != masked {
			t.Errorf("printed as %s", s.Value)
		}
	}
}
