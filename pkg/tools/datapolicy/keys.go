package datapolicy

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/tink-crypto/tink-go/v2/hybrid"
	"github.com/tink-crypto/tink-go/v2/insecurecleartextkeyset"
	"github.com/tink-crypto/tink-go/v2/keyset"
	"github.com/tink-crypto/tink-go/v2/prf"
	"github.com/tink-crypto/tink-go/v2/tink"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// KMS is a key management client. It is used only to decrypt the private keyset.
type KMS struct {
	// Prefix selects the URIs that it handles, such as "gcp-kms://".
	Prefix string
	// Key returns the key of that URI. It is called once, at start-up.
	Key func(ctx context.Context, uri string) (tink.AEADWithContext, error)
}

// Source holds Tink keysets as JSON. Each may be empty.
type Source struct {
	// Seal is the public keyset, for encryption.
	Seal string
	// Open is the private keyset, for decryption.
	Open string
	// Digest is the HMAC keyset, for request digests.
	Digest string
	// KMSURI, if not empty, names the key that Open is encrypted with.
	KMSURI string
	KMS    []KMS
}

// Keys encrypts and decrypts values. Operations that need a missing keyset fail.
type Keys struct {
	seal   tink.HybridEncrypt
	open   tink.HybridDecrypt
	digest *prf.Set
}

// NewKeys parses the keysets of a source. Errors name the configuration key.
func NewKeys(ctx context.Context, from Source) (*Keys, error) {
	var (
		k    Keys
		errs []error
	)
	if from.Seal != "" {
		h, err := keyset.ReadWithNoSecrets(keysetReader(from.Seal))
		if err == nil {
			k.seal, err = hybrid.NewHybridEncrypt(h)
		}
		if err != nil {
			errs = append(errs, errors.New("data.seal_keyset: is not a Tink keyset of public keys for hybrid encryption, in JSON"))
		}
	}
	if from.Digest != "" {
		h, err := insecurecleartextkeyset.Read(keysetReader(from.Digest))
		if err == nil {
			k.digest, err = prf.NewPRFSet(h)
		}
		if err != nil {
			errs = append(errs, errors.New("data.digest_keyset: is not a Tink keyset of PRF keys, in JSON"))
		}
	}
	if from.Open != "" {
		h, err := from.openKeyset(ctx)
		if err == nil {
			k.open, err = hybrid.NewHybridDecrypt(h)
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	return &k, errors.Join(errs...)
}

func (s Source) openKeyset(ctx context.Context) (*keyset.Handle, error) {
	read := keysetReader(s.Open)
	if s.KMSURI == "" {
		h, err := insecurecleartextkeyset.Read(read)
		if err != nil {
			// Omit Tink's error, which may quote the keyset.
			return nil, errors.New("data.open_keyset: is not a Tink keyset of private keys for hybrid decryption, in JSON; one that a KMS has encrypted needs data.kms_uri")
		}
		return h, nil
	}
	var have []string
	for _, service := range s.KMS {
		if !strings.HasPrefix(s.KMSURI, service.Prefix) {
			have = append(have, service.Prefix)
			continue
		}
		kek, err := service.Key(ctx, s.KMSURI)
		if err != nil {
			return nil, fmt.Errorf("data.kms_uri: %w", err)
		}
		// Use no associated data, as tinkey does.
		h, err := keyset.ReadWithContext(ctx, read, kek, nil)
		if err != nil {
			return nil, errors.New("data.open_keyset: could not be decrypted with the key of data.kms_uri")
		}
		return h, nil
	}
	if len(have) == 0 {
		have = []string{"none"}
	}
	return nil, fmt.Errorf("data.kms_uri: no client for %q is linked into this program, which has %s; see docs/guides/data-policy.md", s.KMSURI, strings.Join(have, ", "))
}

// Seals reports whether k can encrypt.
func (k *Keys) Seals() bool { return k != nil && k.seal != nil && k.digest != nil }

// Opens reports whether k can both encrypt and decrypt.
func (k *Keys) Opens() bool { return k.Seals() && k.open != nil }

// purposeOf returns the purpose label of an encrypted value: its document and location.
func purposeOf(document, pointer string) string { return escape(document) + "#" + escape(pointer) }

// sealValue encrypts a value. digestKey selects the key of the value's MAC, and 0 means the digest keyset's primary
// key. The ciphertext is bound to tenant and purpose, so that another tenant cannot use it.
func (k *Keys) sealValue(tenant, purpose string, value json.RawMessage, digestKey uint32) (json.RawMessage, error) {
	if !k.Seals() {
		return nil, errors.New("no encryption keys are configured")
	}
	if digestKey == 0 {
		digestKey = k.digest.PrimaryID
	}
	mac, err := k.commit(tenant, purpose, value, digestKey)
	if err != nil {
		return nil, err
	}
	box, err := k.seal.Encrypt(value, contextOf(tenant, purpose, mac))
	if err != nil {
		return nil, fmt.Errorf("encrypt value for %s: %w", purpose, err)
	}
	s, err := protocol.NewSealed(base64.RawURLEncoding.EncodeToString(box), purpose, mac)
	if err != nil {
		return nil, err
	}
	return s.Encode(), nil
}

// openValue decrypts a tenant's value with any key of the keyset. It checks the plain value against s.MAC, which stands
// for that value in the request digest.
func (k *Keys) openValue(tenant string, s protocol.Sealed) (json.RawMessage, error) {
	if !k.Opens() {
		return nil, errors.New("this process has no decryption key (data.open_keyset, data.digest_keyset)")
	}
	box, err := base64.RawURLEncoding.DecodeString(s.Box)
	if err != nil {
		return nil, fmt.Errorf("encrypted value for %s is malformed", s.For)
	}
	value, err := k.open.Decrypt(box, contextOf(tenant, s.For, s.MAC))
	if err != nil {
		return nil, fmt.Errorf("value for %s cannot be decrypted: no key in data.open_keyset matches, or it belongs to another tenant", s.For)
	}
	id, _, _ := strings.Cut(s.MAC, ".")
	digestKey, _ := strconv.ParseUint(id, 10, 32)
	mac, err := k.commit(tenant, s.For, value, uint32(digestKey))
	if err != nil {
		return nil, err
	}
	if mac != s.MAC {
		return nil, fmt.Errorf("encrypted value for %s does not match its digest", s.For)
	}
	return value, nil
}

// commit returns the deterministic MAC that represents an encrypted value in the request digest.
func (k *Keys) commit(tenant, purpose string, value []byte, digestKey uint32) (string, error) {
	key, ok := k.digest.PRFs[digestKey]
	if !ok {
		return "", fmt.Errorf("data.digest_keyset has no key %d, under which a value was digested", digestKey)
	}
	mac, err := key.ComputePRF(bytes.Join([][]byte{[]byte("leasehold/digest/1"), []byte(tenant), []byte(purpose), value}, []byte{0}), 32)
	if err != nil {
		return "", fmt.Errorf("digest value for %s: %w", purpose, err)
	}
	return strconv.FormatUint(uint64(digestKey), 10) + "." + hex.EncodeToString(mac), nil
}

func contextOf(tenant, purpose, mac string) []byte {
	return []byte(strings.Join([]string{"leasehold/seal/1", tenant, purpose, mac}, "\x00"))
}
