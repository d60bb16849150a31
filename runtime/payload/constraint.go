package payload

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"unicode/utf8"
)

// Generated Validate methods call the functions of this file. Each gets the member's name in JSON,
// and returns nil if the member is absent (a nil pointer) or keeps the constraint, and an *Error
// otherwise. A negative maximum means no limit.

// Check returns the first error that is not nil.
func Check(errs ...error) error { return cmp.Or(errs...) }

// Length bounds the number of characters (Unicode code points) of *v.
func Length[S ~string](field string, v *S, minimum, maximum int) error {
	if v == nil {
		return nil
	}
	if minimum <= 0 && len(*v) <= maximum { // a character has at least one byte
		return nil
	}
	return between(field, utf8.RuneCountInString(string(*v)), minimum, maximum, "characters")
}

// Size bounds the number of bytes of v. Generated code does not call it if an optional member
// is nil.
func Size(field string, v []byte, minimum, maximum int) error {
	return between(field, len(v), minimum, maximum, "bytes")
}

// Items bounds the number n of elements of a list or entries of a map. Generated code does not
// call it if an optional member is nil.
func Items(field string, n, minimum, maximum int) error {
	return between(field, n, minimum, maximum, "items")
}

func between(field string, n, minimum, maximum int, unit string) error {
	switch {
	case n < minimum:
		return &Error{Path: field, Problem: fmt.Sprintf("fewer than %d %s", minimum, unit)}
	case maximum >= 0 && n > maximum:
		return &Error{Path: field, Problem: fmt.Sprintf("more than %d %s", maximum, unit)}
	}
	return nil
}

// Pattern checks that re matches anywhere in *v, unless the pattern has anchors.
func Pattern[S ~string](field string, v *S, re *regexp.Regexp) error {
	if v == nil || re.MatchString(string(*v)) {
		return nil
	}
	return &Error{Path: field, Problem: "does not match " + re.String()}
}

// number is the set of Go types that can hold a catalogue's numbers.
type number interface {
	~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64 | ~float64
}

// AtLeast checks that *v >= minimum.
func AtLeast[N number](field string, v *N, minimum N) error {
	if v == nil || *v >= minimum {
		return nil
	}
	return &Error{Path: field, Problem: fmt.Sprintf("less than %v", minimum)}
}

// AtMost checks that *v <= maximum.
func AtMost[N number](field string, v *N, maximum N) error {
	if v == nil || *v <= maximum {
		return nil
	}
	return &Error{Path: field, Problem: fmt.Sprintf("greater than %v", maximum)}
}

// MultipleOf checks that *v divided by n is a whole number. Fractions are compared in
// decimal: 0.3 is a multiple of 0.1.
func MultipleOf[N number](field string, v *N, n N) error {
	if v == nil || isMultiple(*v, n) {
		return nil
	}
	return &Error{Path: field, Problem: fmt.Sprintf("not a multiple of %v", n)}
}

func isMultiple[N number](v, n N) bool {
	if half := N(1) / 2; half == 0 {
		return v/n*n == v
	}
	if !finite(float64(v)) || !finite(float64(n)) {
		return false
	}
	rest, exponent := shortestDecimal(float64(v))
	divisor, divisorExponent := shortestDecimal(float64(n))
	// rest has no trailing zeros, so a smaller exponent leaves a fraction. A uint64 has fewer than
	// 64 factors of 2 or 5, so further powers of ten make no difference.
	for range min(exponent-divisorExponent, 64) {
		rest = rest * 10 % divisor
	}
	return v == 0 || exponent >= divisorExponent && rest%divisor == 0
}

// shortestDecimal returns the absolute value of x as at most 17 digits times a power of ten.
func shortestDecimal(x float64) (digits uint64, exponent int) {
	var buf [32]byte
	mantissa, power, _ := bytes.Cut(strconv.AppendFloat(buf[:0], x, 'e', -1, 64), []byte("e"))
	exponent, _ = strconv.Atoi(string(power))
	for _, c := range mantissa {
		if c != '-' && c != '.' {
			digits, exponent = digits*10+uint64(c-'0'), exponent-1
		}
	}
	return digits, exponent + 1
}
