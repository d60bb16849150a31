package payload

import (
	"math/big"
	"reflect"
	"regexp"
	"strings"
)

// shortNumber bounds the cost of exact arithmetic.
var shortNumber = regexp.MustCompile(`^-?[0-9.]{1,40}([eE][+-]?[0-9]{1,2})?$`)

// whole returns an integer codec that also reads 5.0 and 5e2, if the document allows them.
func whole(c codec) codec {
	decode := c.decode
	c.decode = func(n node, v reflect.Value) error {
		if n.doc != nil && n.doc.wholeFloats && strings.ContainsAny(n.text, ".eE") &&
			shortNumber.MatchString(n.text) {
			if x, ok := new(big.Rat).SetString(n.text); ok && x.IsInt() {
				n.text = x.Num().String()
			}
		}
		return decode(n, v)
	}
	return c
}
