package access

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/securecookie"
)

// keySize is the length of a cookie key in bytes.
const keySize = 32

// NewCookieKey makes a key for cookies.
func NewCookieKey() []byte {
	key := make([]byte, keySize)
	_, _ = rand.Read(key) // never fails
	return key
}

// session is the content of a session cookie.
type session struct {
	Name string `json:"n"`
	// Role and Tenants are used only for OIDC users. Those of a configured user are looked up.
	Role    Role  `json:"r"`
	Tenants Names `json:"t,omitempty"`
	// Mark is the user's markOf at login, or the provider's mark for an OIDC user.
	Mark string    `json:"m"`
	Ends time.Time `json:"e"`
}

// markOf returns a fingerprint of the user's password, role and tenants. Sessions end when it changes.
func markOf(u User) string {
	return fingerprint(append([]string{u.Name, u.Role.String(), u.Hash}, u.Scope.Tenants.List()...))
}

// mark returns a fingerprint of the tenant settings, or "" if there are none. Sessions end when the fingerprint changes.
func (p *provider) mark() string {
	if p.cfg.TenantClaim == "" {
		return ""
	}
	return "oidc:" + fingerprint(append([]string{p.cfg.TenantClaim}, p.cfg.AllTenants...))
}

func fingerprint(parts []string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:8])
}

// codecs returns cookie codecs that encrypt (AES-256) and authenticate (HMAC-SHA-256) with two keys
// derived from each cookie key.
func codecs(keys [][]byte, lifetime time.Duration) ([]securecookie.Codec, error) {
	list := make([]securecookie.Codec, 0, len(keys))
	for _, key := range keys {
		derive := func(what string) ([]byte, error) {
			return hkdf.Key(sha256.New, key, nil, "leasehold console cookie "+what, keySize)
		}
		sign, err := derive("authentication")
		if err != nil {
			return nil, fmt.Errorf("derive a key for cookies: %w", err)
		}
		seal, err := derive("encryption")
		if err != nil {
			return nil, fmt.Errorf("derive a key for cookies: %w", err)
		}
		c := securecookie.New(sign, seal)
		c.SetSerializer(securecookie.JSONEncoder{})
		c.MaxAge(int(lifetime / time.Second))
		list = append(list, c)
	}
	return list, nil
}

// cookieName adds the __Host- prefix to secure cookies, which binds them to this host
// (draft-ietf-httpbis-rfc6265bis, section 4.1.3.2).
func (a *Access) cookieName(what string) string {
	if a.secure {
		return "__Host-leasehold-" + what
	}
	return "leasehold-" + what
}

func (a *Access) setCookie(w http.ResponseWriter, what string, value any, lifetime time.Duration) error {
	name := a.cookieName(what)
	sealed, err := securecookie.EncodeMulti(name, value, a.codecs...)
	if err != nil {
		return fmt.Errorf("seal cookie: %w", err)
	}
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: sealed, Path: "/", MaxAge: int(lifetime / time.Second),
		HttpOnly: true, Secure: a.secure, SameSite: http.SameSiteLaxMode,
	})
	return nil
}

func (a *Access) readCookie(r *http.Request, what string, value any) bool {
	name := a.cookieName(what)
	c, err := r.Cookie(name)
	return err == nil && securecookie.DecodeMulti(name, c.Value, value, a.codecs...) == nil
}

func (a *Access) dropCookie(w http.ResponseWriter, what string) {
	http.SetCookie(w, &http.Cookie{
		Name: a.cookieName(what), Path: "/", MaxAge: -1,
		HttpOnly: true, Secure: a.secure, SameSite: http.SameSiteLaxMode,
	})
}

// signedIn returns the user of the request's session.
func (a *Access) signedIn(r *http.Request) (Person, bool) {
	var s session
	if !a.readCookie(r, "session", &s) || !time.Now().Before(s.Ends) {
		return Person{}, false
	}
	if a.oidc != nil && s.Mark == a.oidc.mark() {
		return Person{s.Name, s.Role, Scope{Tenants: s.Tenants}}, true
	}
	u, ok := a.users[s.Name]
	return Person{u.Name, u.Role, u.Scope}, ok && markOf(u) == s.Mark
}

func (a *Access) begin(w http.ResponseWriter, p Person, mark string) error {
	return a.setCookie(w, "session", session{p.Name, p.Role, p.Scope.Tenants, mark, time.Now().Add(a.lifetime)}, a.lifetime)
}
