package secret_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

const key = `s3cr"t key`

func TestRedactsEachEncoding(t *testing.T) {
	t.Parallel()
	var r secret.Redactor
	r.Learn(key)
	for _, text := range []string{key, `{"a":"s3cr\"t key"}`, "?k=s3cr%22t+key&b=1"} {
		if got := r.Text("x " + text); bytes.Contains([]byte(got), []byte("s3cr")) {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestHeadAndTailRedactPartialSecret(t *testing.T) {
	t.Parallel()
	var r secret.Redactor
	r.Learn("abcdefgh")
	for n := 1; n < 8; n++ {
		if got := string(r.Head([]byte("begin " + "abcdefgh"[:n]))); got != "begin " {
			t.Errorf("the head ends with %q", got)
		}
		if got := string(r.Tail([]byte("abcdefgh"[n:] + " end"))); got != " end" {
			t.Errorf("the tail begins with %q", got)
		}
	}
}

func TestRedactsLongestSecretFirst(t *testing.T) {
	t.Parallel()
	var r secret.Redactor
	r.Learn("password")
	r.Learn("password-of-root")
	if got := r.Text("password-of-root"); got != "***" {
		t.Errorf("left %q", got)
	}
}

func TestFileIsRereadAndTrailingNewlineTrimmed(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "key")
	source, err := secret.From("", path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"first", "second"} {
		if err := os.WriteFile(path, []byte(want+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := source(); err != nil || got != want {
			t.Errorf("read %q, %v; want %q", got, err, want)
		}
	}
}

func TestFromRequiresExactlyOneSource(t *testing.T) {
	t.Parallel()
	for _, pair := range [][2]string{{"", ""}, {"A", "/b"}} {
		if _, err := secret.From(pair[0], pair[1]); err == nil {
			t.Errorf("%q was taken", pair)
		}
	}
}

func TestRedactsJSONWithAndWithoutHTMLEscapes(t *testing.T) {
	t.Parallel()
	var r secret.Redactor
	r.Learn("<pass&word>")
	for _, text := range []string{`"<pass&word>"`, `"\u003cpass\u0026word\u003e"`} {
		if got := r.Text(text); got != `"***"` {
			t.Errorf("%s became %s", text, got)
		}
	}
}

func TestRedactorForgetsOldestSecrets(t *testing.T) {
	t.Parallel()
	var r secret.Redactor
	token := func(i int) string { return fmt.Sprintf("token-%06d", i) }
	r.Learn("the configured one")
	for i := range 1000 {
		r.Learn(token(i))
		r.Learn("the configured one") // each call rereads it
	}
	for _, text := range []string{token(999), token(950), "the configured one"} {
		if got := r.Text(text); got != "***" {
			t.Errorf("%s was left as %s", text, got)
		}
	}
	if got := r.Text(token(1)); got != token(1) {
		t.Error("a token of long ago is still remembered")
	}
}

func TestNamedErrorNamesItsKeys(t *testing.T) {
	t.Parallel()
	_, err := secret.Named("password", "", "")
	if err == nil || err.Error() != "needs exactly one of password_env and password_file" {
		t.Errorf("got %v", err)
	}
}

func TestSecretFileAcceptsBOM(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"\uFEFFab\r\n", "\xff\xfea\x00b\x00\n\x00", "\xfe\xff\x00a\x00b"} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		read, err := secret.From("", file)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := read(); got != "ab" {
			t.Errorf("%q: got %q, %v", content, got, err)
		}
	}
}

func TestRedactorFindsTheEscapesOfOtherEncoders(t *testing.T) {
	t.Parallel()
	var r secret.Redactor
	r.Learn("ab/cd+ef=")
	got := r.JSON([]byte(`["ab\/cd+ef=","ab/cd\u002Bef\u003d","?key=ab/cd%2bef%3d"]`))
	if string(got) != `["***","***","?key=***"]` {
		t.Errorf("got %s", got)
	}
}
