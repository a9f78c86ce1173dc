// Package serve has the parts of `leasehold serve` that `leasehold dev` does not share: credentials, the set-up
// of the database, the children's environments, one port for health and metrics, and the production checklist.
// The Helm chart uses the same credentials and set-up.
//
// All children run as one Unix user. Their environments keep a secret from being used or logged by mistake,
// but not from hostile code.
package serve

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"strings"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/text/document"
)

const (
	minSecret    = 32
	secretAdvice = "make one with `openssl rand -hex 32`, keep it, and give every replica the same"
)

// Secret is the source of an installation's credentials.
type Secret struct{ text config.Secret }

// ReadSecret reads the secret from the environment, or from the file that it names.
func ReadSecret() (Secret, error) {
	source := config.SecretVariable
	text := os.Getenv(source)
	switch file := os.Getenv(config.SecretFileVariable); {
	case text == "" && file == "":
		return Secret{}, fmt.Errorf("%s is not set: %s", source, secretAdvice)
	case text != "" && file != "":
		return Secret{}, fmt.Errorf("set only one of %s and %s", source, config.SecretFileVariable)
	case file != "":
		source = config.SecretFileVariable
		raw, err := document.ReadFile(file)
		if err != nil { // its text has the variable's value, which may be the secret itself
			return Secret{}, fmt.Errorf("%s must name a text file that this user can read", source)
		}
		text = string(raw)
	}
	text = strings.TrimSpace(text)
	if len(text) < minSecret {
		return Secret{}, fmt.Errorf("%s has %d characters and needs at least %d: %s", source, len(text), minSecret, secretAdvice)
	}
	return Secret{config.NewSecret(text)}, nil
}

// derive must give the same bytes in every release, or an upgrade would change the credentials.
func (s Secret) derive(purpose string, size int) []byte {
	key, err := hkdf.Key(sha256.New, []byte(s.text.Reveal()), []byte("leasehold serve"), purpose, size)
	if err != nil {
		panic(err) // it refuses only a shorter secret, and a size of several kilobytes
	}
	return key
}

func (s Secret) deriveText(purpose string, size int) string {
	return hex.EncodeToString(s.derive(purpose, size))
}

// The names of the first user and the first token.
const (
	firstUser  = "admin"
	firstToken = "app"
)

// Credentials are those of the first user, who is an admin, and the first token, which is a submitter's.
type Credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Token    string `json:"token"`

	tokenDigest string
}

// Credentials returns the first user and token.
func (s Secret) Credentials() Credentials {
	token, digest := access.TokenFrom(s.deriveText("token", 24))
	return Credentials{User: firstUser, Password: s.deriveText("password", 16), Token: token, tokenDigest: digest}
}

// CompleteConsole adds the user "admin", the token "app" and a cookie key, all derived from s. It keeps a configured
// cookie key, and a configured user or token of the same name. With OpenID Connect, it adds no user.
func (s Secret) CompleteConsole(c *config.Console) error {
	if c.CookieKeys.IsZero() && c.CookieKeysFile == "" {
		c.CookieKeys = config.NewSecret(base64.StdEncoding.EncodeToString(s.derive("cookie key", 32)))
	}
	first := s.Credentials()
	if err := addLine(&c.Tokens, &c.TokensFile, firstToken, "submitter "+first.tokenDigest); err != nil {
		return fmt.Errorf("console.tokens_file: %w", err)
	}
	if c.OIDC.Issuer != "" {
		return nil
	}
	if err := addLine(&c.Users, &c.UsersFile, firstUser, "admin "+access.HashWithSalt(first.Password, s.derive("salt", 16))); err != nil {
		return fmt.Errorf("console.users_file: %w", err)
	}
	return nil
}

// addLine adds the entry "name rest" to a list of users or tokens, unless the list already has that
// name. If the list is in a file, the extended text is stored in list and file is cleared.
func addLine(list *config.Secret, file *string, name, rest string) error {
	text := list.Reveal()
	if *file != "" {
		raw, err := document.ReadFile(*file)
		if err != nil {
			return err
		}
		text = string(raw)
	}
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 0 && fields[0] == name {
			return nil
		}
	}
	*list = config.NewSecret(text + "\n" + name + " " + rest)
	*file = ""
	return nil
}
