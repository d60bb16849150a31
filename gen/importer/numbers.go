package importer

import (
	"math"
	"math/big"
	"strconv"

	"github.com/outboxgen/outboxgen/gen/source"
)

// rounding returns the least value of a type that is at least x, or above x if exclusive is set.
type rounding func(x *big.Rat, exclusive bool) *big.Rat

func leastInteger(x *big.Rat, exclusive bool) *big.Rat {
	n := new(big.Int).Div(x.Num(), x.Denom())
	if exclusive || !x.IsInt() {
		n.Add(n, big.NewInt(1))
	}
	return new(big.Rat).SetInt(n)
}

func leastFloat(x *big.Rat, exclusive bool) *big.Rat {
	f, _ := x.Float64()
	if exclusive {
		f = math.Nextafter(f, math.Inf(1))
	}
	return new(big.Rat).SetFloat64(min(max(f, -math.MaxFloat64), math.MaxFloat64))
}

// bounds returns the inclusive limits of a number. Either may be nil.
func (c *converter) bounds(a alternative, least rounding) (low, high *big.Rat) {
	negated := func(x *big.Rat) *big.Rat {
		if x == nil {
			return nil
		}
		return new(big.Rat).Neg(x)
	}
	raise := func(bound, inclusive, exclusive *big.Rat) *big.Rat {
		for _, x := range []*big.Rat{inclusive, exclusive} {
			if x != nil && (bound == nil || least(x, x == exclusive).Cmp(bound) > 0) {
				bound = least(x, x == exclusive)
			}
		}
		return bound
	}
	for _, p := range a.parts {
		low = raise(low, p.limits.Minimum, p.limits.ExclusiveMinimum)
		high = raise(high, negated(p.limits.Maximum), negated(p.limits.ExclusiveMaximum))
	}
	if high = negated(high); low != nil && high != nil && low.Cmp(high) > 0 {
		c.dropped(a, "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum")
		return nil, nil
	}
	return low, high
}

// numberLimits returns a number's constraints. format returns "" for a value outside its type.
func (c *converter) numberLimits(
	a alternative, low, high *big.Rat, format func(*big.Rat) string,
) []source.Pair {
	limits := mapping()
	for i, x := range []*big.Rat{low, high} {
		if x != nil && format(x) != "" {
			set(limits, []string{"min", "max"}[i], plain(format(x)))
		}
	}
	for _, p := range a.parts {
		switch x := p.limits.MultipleOf; {
		case x == nil:
		case format(x) == "" || format(x) == "0" || limits.Get("multiple_of") != nil:
			c.unchecked(p.get("multipleOf"))
		default:
			set(limits, "multiple_of", plain(format(x)))
		}
	}
	return limits.Pairs
}

func (c *converter) floatType(a alternative) typeRef {
	if a.format() == "decimal" && c.External { // It reads numbers exactly, but writes strings.
		c.dropped(a, "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf")
		return typeRef{text: "decimal"}
	} else if a.format() == "decimal" {
		c.assumed(a.origin, "the decimal is rounded to a float64; the type decimal is exact, "+
			"but is written as a string")
	}
	low, high := c.bounds(a, leastFloat)
	return typeRef{text: "float64", limits: c.numberLimits(a, low, high, func(x *big.Rat) string {
		f, _ := x.Float64()
		if math.IsInf(f, 0) {
			return ""
		}
		return strconv.FormatFloat(f, 'g', -1, 64)
	})}
}

// int64Bound is 2^63 as JavaScript prints it.
var int64Bound = new(big.Int).SetUint64(9223372036854776000)

// uint64Bound is 2^64 as JavaScript prints it.
var uint64Bound = new(big.Int).Lsh(int64Bound, 1)

// unsignedBits returns the size of the unsigned type that an integer's format names or its limits
// require, or 0 if there is none.
func unsignedBits(a alternative, low, high *big.Rat) int {
	largest := new(big.Int)
	for _, x := range []*big.Rat{low, high} {
		if x == nil {
			continue
		}
		if x.Sign() < 0 || x.Num().Cmp(uint64Bound) > 0 {
			return 0
		}
		largest = x.Num()
	}
	switch {
	case a.format() == "uint32" && largest.BitLen() <= 32:
		return 32
	case a.format() == "uint64", low != nil && high != nil && largest.Cmp(int64Bound) > 0:
		return 64
	}
	return 0
}

func (c *converter) integerType(a alternative) typeRef {
	low, high := c.bounds(a, leastInteger)
	if bits := unsignedBits(a, low, high); bits > 0 {
		limits := c.numberLimits(a, low, high, func(x *big.Rat) string {
			if _, err := strconv.ParseUint(x.RatString(), 10, bits); err != nil {
				return ""
			}
			return x.RatString()
		})
		return typeRef{text: "uint" + strconv.Itoa(bits), limits: limits}
	}
	bits, isWide := 64, false
	for _, p := range a.parts {
		if isWide = isWide || p.str("format") == "uint64"; p.str("format") == "int32" {
			bits = 32
		}
	}
	for _, x := range []*big.Rat{low, high} {
		isWide = isWide || x != nil && x.Num().CmpAbs(int64Bound) > 0
		if x != nil && x.Num().Int64() != int64(int32(x.Num().Int64())) {
			bits = 64
		}
	}
	if isWide {
		c.raw(a.origin, "the integer may not fit in an int64")
		return rawJSON
	}
	// The type's own range needs no constraints.
	if low != nil && low.Cmp(big.NewRat(-1<<(bits-1), 1)) == 0 {
		low = nil
	}
	if high != nil && high.Cmp(big.NewRat(math.MaxInt64>>(64-bits), 1)) == 0 {
		high = nil
	}
	limits := c.numberLimits(a, low, high, func(x *big.Rat) string {
		if _, err := strconv.ParseInt(x.RatString(), 10, bits); err != nil {
			return ""
		}
		return x.RatString()
	})
	return typeRef{text: "int" + strconv.Itoa(bits), limits: limits}
}
