package migrations

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// scramRounds is PostgreSQL's default scram_iterations.
const scramRounds = 4096

// checkPassword allows only printable ASCII, because clients normalize other characters differently
// before hashing.
func checkPassword(password string) error {
	if len(password) < 12 || len(password) > 256 {
		return errors.New("a password must have 12 to 256 characters")
	}
	for _, c := range []byte(password) {
		if c < ' ' || c > '~' {
			return errors.New("a password must contain only printable ASCII characters")
		}
	}
	return nil
}

// scramVerifier returns the form in which PostgreSQL stores a password (RFC 5803).
func scramVerifier(password string) (string, error) {
	salt := make([]byte, 16)
	_, _ = rand.Read(salt) // never fails
	salted, err := pbkdf2.Key(sha256.New, password, salt, scramRounds, sha256.Size)
	if err != nil {
		return "", err
	}
	sign := func(text string) []byte {
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	stored := sha256.Sum256(sign("Client Key"))
	b64 := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", scramRounds, b64(salt), b64(stored[:]), b64(sign("Server Key"))), nil
}

const quotePasswordSQL = `SELECT format('ALTER ROLE %I PASSWORD %L', $1::text, $2::text)`

// passwordToSend returns the login's verifier, or its password if it asks for that.
func passwordToSend(conn *pgx.Conn, l Login) (string, error) {
	if !l.PlainPassword {
		return scramVerifier(l.Password)
	}
	if _, ok := conn.PgConn().Conn().(*tls.Conn); !ok {
		return "", errors.New("a plain password needs TLS: add sslmode=verify-full to the DSN")
	}
	return l.Password, nil
}

func setPassword(ctx context.Context, conn *pgx.Conn, l Login) error {
	password, err := passwordToSend(conn, l)
	if err != nil {
		return err
	}
	// ALTER ROLE takes no parameters; the server quotes its own literals.
	var alter string
	if err := conn.QueryRow(ctx, quotePasswordSQL, l.Name, password).Scan(&alter); err != nil {
		return err
	}
	_, err = conn.Exec(ctx, alter)
	return err
}
