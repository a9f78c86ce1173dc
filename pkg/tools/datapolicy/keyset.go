package datapolicy

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/tink-crypto/tink-go/v2/hybrid"
	"github.com/tink-crypto/tink-go/v2/insecurecleartextkeyset"
	"github.com/tink-crypto/tink-go/v2/keyset"
	"github.com/tink-crypto/tink-go/v2/prf"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

// Keysets holds unencrypted Tink keysets as JSON. To use a KMS, see
// docs/guides/data-policy.md.
type Keysets struct{ Seal, Open, Digest []byte }

// NewKeysets generates new keys.
func NewKeysets() (Keysets, error) {
	open, err := keyset.NewHandle(hybrid.DHKEM_X25519_HKDF_SHA256_HKDF_SHA256_AES_256_GCM_Key_Template())
	if err != nil {
		return Keysets{}, fmt.Errorf("make key: %w", err)
	}
	digest, err := keyset.NewHandle(prf.HMACSHA256PRFKeyTemplate())
	if err != nil {
		return Keysets{}, fmt.Errorf("make key: %w", err)
	}
	k, err := encodeKeyPair(open)
	if err != nil {
		return Keysets{}, err
	}
	k.Digest, err = plainText(digest)
	return k, err
}

// Rotate adds a new primary key to a private keyset, and returns the updated keyset with its public keyset. Old keys
// remain for decryption. The digest keyset is not rotated.
func Rotate(openKeyset []byte) (Keysets, error) {
	h, err := insecurecleartextkeyset.Read(keysetReader(string(openKeyset)))
	if err != nil {
		return Keysets{}, errors.New("is not a Tink keyset of private keys in JSON, or is encrypted")
	}
	m := keyset.NewManagerFromHandle(h)
	id, err := m.Add(hybrid.DHKEM_X25519_HKDF_SHA256_HKDF_SHA256_AES_256_GCM_Key_Template())
	if err == nil {
		err = m.SetPrimary(id)
	}
	if err == nil {
		h, err = m.Handle()
	}
	if err != nil {
		return Keysets{}, fmt.Errorf("add key: %w", err)
	}
	return encodeKeyPair(h)
}

// encodeKeyPair encodes a private keyset and its public keyset.
func encodeKeyPair(open *keyset.Handle) (k Keysets, err error) {
	public, err := open.Public()
	if err != nil {
		return k, fmt.Errorf("derive public keyset: %w", err)
	}
	var b bytes.Buffer
	if err := public.WriteWithNoSecrets(keyset.NewJSONWriter(&b)); err != nil {
		return k, fmt.Errorf("write public keyset: %w", err)
	}
	k.Seal = b.Bytes()
	k.Open, err = plainText(open)
	return k, err
}

func plainText(h *keyset.Handle) ([]byte, error) {
	var b bytes.Buffer
	if err := insecurecleartextkeyset.Write(h, keyset.NewJSONWriter(&b)); err != nil {
		return nil, fmt.Errorf("write keyset: %w", err)
	}
	return b.Bytes(), nil
}

func keysetReader(text string) *keyset.JSONReader {
	return keyset.NewJSONReader(bytes.NewReader(secret.Decode([]byte(text))))
}
