package schemas

import (
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
)

// CheckRanges returns an error for an integer that overflows its field of T. Most generated schemas state no range.
//
// It ignores every other misfit, because the value may be meant for a wrapper's type, which converts it. It calls no method of T.
func CheckRanges[T any](value []byte) (overflow error) {
	check := jsonv2.UnmarshalFromFunc(func(d *jsontext.Decoder, target any) error {
		switch target.(type) {
		case jsonv2.Unmarshaler, jsonv2.UnmarshalerFrom, encoding.TextUnmarshaler:
			return d.SkipValue()
		}
		least, most := rangeOf(reflect.ValueOf(target).Elem())
		if most == nil || d.PeekKind() != '0' {
			return errors.ErrUnsupported
		}
		number, err := d.ReadValue()
		if n, isInteger := new(big.Int).SetString(string(number), 10); isInteger && (n.Cmp(least) < 0 || n.Cmp(most) > 0) {
			overflow = fmt.Errorf("at '%s': must be between %d and %d", d.StackPointer(), least, most)
		}
		return err
	})
	_ = jsonv2.Unmarshal(value, new(T), json.DefaultOptionsV1(), jsonv2.WithUnmarshalers(check)) // it goes on after a misfit
	return overflow
}

// rangeOf returns nil unless v is an integer.
func rangeOf(v reflect.Value) (least, most *big.Int) {
	switch {
	case v.CanInt():
		limit := int64(math.MaxInt64) >> (64 - v.Type().Bits())
		return big.NewInt(-limit - 1), big.NewInt(limit)
	case v.CanUint():
		return new(big.Int), new(big.Int).SetUint64(uint64(math.MaxUint64) >> (64 - v.Type().Bits()))
	}
	return nil, nil
}
