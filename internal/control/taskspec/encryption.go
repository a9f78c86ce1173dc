package taskspec

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// sealedValues returns the encrypted values of a document by their pointers.
func sealedValues(doc json.RawMessage) map[string]protocol.Sealed {
	values := map[string]protocol.Sealed{}
	_, _ = protocol.ReplaceEach(doc, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if sealed, ok := protocol.ParseSealed(value); ok {
			values[pointer] = sealed
		}
		return nil, nil
	})
	return values
}

// SameInput reports whether t has the stored input, apart from which of the values are encrypted.
func SameInput(sealer *datapolicy.Requests, t store.NewTask, stored json.RawMessage) bool {
	submitted, err := digestSealedLike(sealer, t, t.Input, stored)
	if err != nil {
		return false
	}
	existing, err := digestSealedLike(sealer, t, stored, t.Input)
	return err == nil && submitted == existing
}

// digestSealedLike returns the digest of input after encrypting what other has encrypted.
func digestSealedLike(sealer *datapolicy.Requests, t store.NewTask, input, other json.RawMessage) (string, error) {
	input, err := protocol.Canonical(input)
	if err != nil {
		return "", err
	}
	for pointer, sealed := range sealedValues(other) {
		id, _, _ := strings.Cut(sealed.MAC, ".")
		key, _ := strconv.ParseUint(id, 10, 32) // a wrong key gives another digest
		as := protocol.Sealing{Fields: []string{pointer}, Key: uint32(key)}
		if sealed.For == "once#" {
			as.Intent = as.Fields
		}
		if input, _, err = sealer.Seal("", "task/"+string(t.TaskID), cmp.Or(t.Tenant, "default"), input, &as, false); err != nil {
			return "", err
		}
	}
	_, digest, err := protocol.DigestRequest(input)
	return digest, err
}

var requestField = regexp.MustCompile(`^(/steps/\d+(?:/compensate)?)/request(.*)$`)

// SurvivesEncryption reports whether sealed, the encrypted input of a plan workflow, would run the same as plain. It returns false
// if a newly encrypted value contains a "$ref", or if a step uses that value outside the request fields that its tool decrypts.
func SurvivesEncryption(plain, sealed json.RawMessage, decrypts func(tool, field string) bool) bool {
	index := protocol.NewIndex(plain)
	isDecrypted := func(pointer string) bool {
		match := requestField.FindStringSubmatch(pointer)
		if match == nil {
			return false
		}
		var tool string
		name, _ := index.Lookup(match[1] + "/tool")
		return json.Unmarshal(name, &tool) == nil && decrypts(tool, match[2])
	}
	uses := inputReferences(plain)
	for place := range sealedValues(sealed) {
		value, _ := index.Lookup(place)
		if _, before := protocol.ParseSealed(value); before {
			continue
		}
		if refs, _ := protocol.References(value); len(refs) > 0 || strings.HasPrefix(place, "/steps/") && !isDecrypted(place) {
			return false
		}
		for at, target := range uses {
			rest, whole := strings.CutPrefix(place, target)
			if protocol.PointersOverlap(place, target) && (!whole || !isDecrypted(at+rest)) {
				return false
			}
		}
	}
	return true
}

// inputReferences finds each {"$ref": "input#..."} in doc. It maps the JSON Pointer of the reference to the pointer that it refers to.
func inputReferences(doc json.RawMessage) map[string]string {
	uses := map[string]string{}
	_, _ = protocol.ReplaceEach(doc, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		var ref string
		if at, ok := strings.CutSuffix(pointer, "/$ref"); ok && json.Unmarshal(value, &ref) == nil {
			if source, target, _ := strings.Cut(ref, "#"); source == "input" {
				uses[at] = target
			}
		}
		return nil, nil
	})
	return uses
}
