package protocol

import (
	"bytes"
	"strconv"
	"strings"
)

// MaxNumberDigits limits how many digits a number may have on each side of the decimal point, once any exponent is
// expanded. Every double fits. The limit keeps input such as 1e99999 from expanding in the database.
const MaxNumberDigits = 1100

// decimal is the exact value of a JSON number: 0.digits * 10^point, negated if
// neg is set.
//
// Invariant: digits neither begins nor ends with '0'; it is empty for zero.
type decimal struct {
	neg    bool
	digits string
	point  int
}

// maxNumberBytes limits the length of a number token, so that the arithmetic below cannot overflow.
// Only a number padded with zeros can be this long and still fit MaxNumberDigits.
const maxNumberBytes = 1 << 20

// parseDecimal parses a valid JSON number token. fits reports whether the value is within
// MaxNumberDigits. fitsAsWritten also counts redundant zeros, as the database does.
func parseDecimal(token []byte) (d decimal, fits, fitsAsWritten bool) {
	if len(token) > maxNumberBytes {
		return decimal{}, false, false
	}
	d.neg = token[0] == '-'
	mantissa := bytes.TrimPrefix(token, []byte("-"))
	exp := 0
	if i := bytes.IndexAny(mantissa, "eE"); i >= 0 {
		// Atoi returns the nearest int for an exponent that overflows. Clamp it, so that adding
		// lengths cannot wrap around. The clamped value is still out of range.
		exp, _ = strconv.Atoi(string(mantissa[i+1:]))
		exp = min(max(exp, -2*maxNumberBytes), 2*maxNumberBytes)
		mantissa = mantissa[:i]
	}
	whole, fraction, _ := bytes.Cut(mantissa, []byte("."))
	fitsAsWritten = len(whole)+exp <= MaxNumberDigits && len(fraction)-exp <= MaxNumberDigits

	written := string(whole) + string(fraction)
	d.digits = strings.TrimLeft(written, "0")
	d.point = len(whole) + exp - (len(written) - len(d.digits))
	d.digits = strings.TrimRight(d.digits, "0")
	if d.digits == "" {
		return decimal{}, true, fitsAsWritten // -0 becomes 0
	}
	fits = d.point <= MaxNumberDigits && len(d.digits)-d.point <= MaxNumberDigits
	return d, fits, fitsAsWritten
}

// String formats d like ECMAScript's Number::toString, as RFC 8785 requires. ECMAScript uses the
// shortest digits that identify the nearest double. String uses the exact digits, so two numbers
// that round to the same double stay distinct.
func (d decimal) String() string {
	k, n := len(d.digits), d.point
	var b strings.Builder
	if d.neg {
		b.WriteByte('-')
	}
	switch {
	case k == 0:
		b.WriteByte('0')
	case k <= n && n <= 21:
		b.WriteString(d.digits)
		b.WriteString(strings.Repeat("0", n-k))
	case 0 < n && n <= 21:
		b.WriteString(d.digits[:n])
		b.WriteByte('.')
		b.WriteString(d.digits[n:])
	case -6 < n && n <= 0:
		b.WriteString("0.")
		b.WriteString(strings.Repeat("0", -n))
		b.WriteString(d.digits)
	default:
		b.WriteString(d.digits[:1])
		if k > 1 {
			b.WriteByte('.')
			b.WriteString(d.digits[1:])
		}
		b.WriteByte('e')
		if n > 0 {
			b.WriteByte('+')
		}
		b.WriteString(strconv.Itoa(n - 1))
	}
	return b.String()
}
