package catalogue

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// takes reports whether the named constraint applies to the type r.
func (r Ref) takes(constraint string) bool {
	switch r.Kind {
	case KindList, KindMap:
		return constraint == "min_items" || constraint == "max_items"
	default:
		return r.Base().Takes(constraint)
	}
}

// takers lists the types that a constraint applies to, for use in a message.
func takers(constraint string) string {
	names := scalarsThat(func(s Scalar) bool { return s.Takes(constraint) })
	if len(names) == 0 {
		return "lists and maps"
	}
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// Formats lists the values of a string's format key.
var Formats = []string{"email", "hostname", "ipv4", "ipv6", "uri"}

// resolveConstraints checks that the constraints of every field and named scalar apply to its type
// and do not contradict one another.
func (k *checker) resolveConstraints() {
	for _, t := range k.typeDrafts {
		if !t.isUndefined {
			k.constrain(Ref{Kind: KindNamed, Named: t.Type}, t.constraintDrafts, &t.Constraints)
		}
	}
	k.forEachField(func(f *fieldDraft) {
		if f.expr != nil {
			k.constrain(f.Type, f.constraintDrafts, &f.Constraints)
			k.resolveEncoding(f)
		}
		if f.Type.Base() == Never && !f.Type.MayLack() {
			k.add(diag.New(diag.ConstraintRange, f.Pos, "%s is required, but can have no value",
				f.Name).WithHelp("write never|null for a member that is always null"))
		}
	})
}

// constrain checks the constraints that are declared for type r, and stores the valid ones in into.
func (k *checker) constrain(r Ref, drafts []constraintDraft, into *Constraints) {
	said := map[string]constraintDraft{}
	for _, c := range drafts {
		if k.constraint(r, c, into) {
			said[c.name] = c
		}
	}
	for _, pair := range [][2]string{{"min_length", "max_length"}, {"min", "max"},
		{"min_items", "max_items"}} {
		k.checkLimitOrder(said, pair[0], pair[1])
	}
}

// encodings are the values of encode. The first is for integers, and the others for timestamps.
var encodings = []string{
	"string", "unix_seconds", "unix_millis", "unix_micros", "unix_nanos", "zoneless",
}

// resolveEncoding applies json.allow_zero, and checks that encode suits the field or its elements.
func (k *checker) resolveEncoding(f *fieldDraft) {
	base, help := innermost(f.Type).Base(), ""
	f.AllowZero = k.allowZero && (base == Timestamp || base == UUID)
	switch {
	case f.Encode == "":
	case f.restKey.isSet():
		help = "remove it from the rest field"
	case f.Encode == "string" && !base.IsInteger():
		help = "it applies to integers"
	case f.Encode != "string" && base != Timestamp:
		help = f.Encode + " applies to timestamp"
	}
	if help != "" {
		k.add(diag.New(diag.ConstraintType, f.encodeWord.pos, "encode does not apply to type %s",
			f.Type).WithHelp("%s", help))
	}
}

// constraint checks one constraint, and stores it in the constraints of its type or field.
func (k *checker) constraint(r Ref, c constraintDraft, into *Constraints) bool {
	if !r.takes(c.name) {
		k.add(diag.New(diag.ConstraintType, c.keyPos, "%s does not apply to type %s", c.name, r).
			WithHelp("it applies to %s", takers(c.name)))
		return false
	}
	switch c.name {
	case "min_length":
		return k.count(c, &into.MinLength)
	case "max_length":
		return k.count(c, &into.MaxLength)
	case "min_items":
		return k.count(c, &into.MinItems)
	case "max_items":
		return k.count(c, &into.MaxItems)
	case "min":
		return k.number(c, r.Base(), &into.Min)
	case "max":
		return k.number(c, r.Base(), &into.Max)
	case "multiple_of":
		return k.divisor(c, r.Base(), &into.MultipleOf)
	case "format":
		return k.format(c, &into.Format)
	default:
		return k.pattern(c, &into.Pattern)
	}
}

// count reads a limit on a length or on a number of items.
func (k *checker) count(c constraintDraft, into **int) bool {
	lowest := 0
	if strings.HasPrefix(c.name, "max") {
		lowest = 1
	}
	n, err := strconv.ParseInt(c.text, 10, 32)
	if err != nil || n < int64(lowest) {
		k.add(diag.New(diag.ConstraintRange, c.pos, "%s must be from %d to %d, not %s",
			c.name, lowest,
			math.MaxInt32, c.text))
		return false
	}
	value := int(n)
	*into = &value
	return true
}

// number reads a limit on a number of the given type, as a Go literal.
func (k *checker) number(c constraintDraft, s Scalar, into **string) bool {
	literal, help := s.limit(c.text)
	if help != "" {
		k.add(diag.New(diag.ConstraintRange, c.pos, "%s %s is not a number of type %s", c.name,
			c.text, s).WithHelp("%s", help))
		return false
	}
	*into = &literal
	return true
}

// divisor reads the value of multiple_of.
func (k *checker) divisor(c constraintDraft, s Scalar, into **string) bool {
	if !k.number(c, s, into) {
		return false
	}
	if compareNumbers(c.text, "0") <= 0 {
		*into = nil
		k.add(diag.New(diag.ConstraintRange, c.pos, "%s must be greater than 0, not %s",
			c.name, c.text))
		return false
	}
	return true
}

// format reads the value of a string's format key, which must be one of Formats.
func (k *checker) format(c constraintDraft, into *string) bool {
	if slices.Contains(Formats, c.text) {
		*into = c.text
		return true
	}
	d := diag.New(diag.ValueUnknown, c.pos, "unknown format %q", c.text)
	if near := k.nearest(c.text, Formats); near != "" {
		k.add(d.WithHelp("did you mean %q?", near))
	} else {
		k.add(d.WithHelp("use %s, or a pattern", listed(Formats, ", ")))
	}
	return false
}

// integerLimit converts an integer of the given size to a Go literal. If the text is invalid, it
// returns advice instead.
func integerLimit(text string, bits int) (literal, help string) {
	n, err := strconv.ParseInt(text, 10, bits)
	switch {
	case err == nil:
		return strconv.FormatInt(n, 10), ""
	case !integerPattern.MatchString(text):
		return "", "write it without a fraction or exponent"
	default:
		most := int64(1)<<(bits-1) - 1
		return "", fmt.Sprintf("the range is %d to %d; remove the key for no limit", -most-1, most)
	}
}

// unsignedLimit is like integerLimit for unsigned integers.
func unsignedLimit(text string, bits int) (literal, help string) {
	n, err := strconv.ParseUint(text, 10, bits)
	if err != nil {
		return "", fmt.Sprintf("write an integer from 0 to %d", ^uint64(0)>>(64-bits))
	}
	return strconv.FormatUint(n, 10), ""
}

// floatLimit is like integerLimit for float64. It refuses a number that float64 would round,
// because the limit would then silently differ from the one in the catalogue.
func floatLimit(text string) (literal, help string) {
	x, err := strconv.ParseFloat(text, 64)
	nearest := strconv.FormatFloat(x, 'g', -1, 64)
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	switch {
	case err != nil:
		return "", "the maximum is 1.7976931348623157e+308; remove the key for no limit"
	case x == 0 && strings.ContainsAny(mantissa, "123456789"):
		return "", "it rounds to 0; the smallest positive value is 5e-324"
	case x != 0 && !isNumberOf(text, x, nearest):
		return "", "it rounds to " + nearest + "; use that value"
	default:
		return text, ""
	}
}

// isNumberOf reports whether text has exactly the value of x, or of shortest, the shortest decimal
// form of x. The caller has checked that text is in the range of float64, so the big.Rat values
// cannot be huge.
func isNumberOf(text string, x float64, shortest string) bool {
	number, ok := new(big.Rat).SetString(text)
	short, ok2 := new(big.Rat).SetString(shortest)
	return ok && ok2 && (number.Cmp(short) == 0 || number.Cmp(new(big.Rat).SetFloat64(x)) == 0)
}

func (k *checker) pattern(c constraintDraft, into *string) bool {
	if _, err := regexp.Compile(c.text); err != nil {
		reason := strings.TrimPrefix(err.Error(), "error parsing regexp: ")
		k.add(diag.New(diag.ConstraintPattern, c.pos, "invalid regular expression: %s",
			reason).
			WithHelp("use RE2 syntax: https://github.com/google/re2/wiki/Syntax"))
		return false
	}
	*into = c.text
	return true
}

// checkLimitOrder checks that a lower limit is not above the upper one.
func (k *checker) checkLimitOrder(said map[string]constraintDraft, lower, upper string) {
	low, ok := said[lower]
	high, ok2 := said[upper]
	if !ok || !ok2 || compareNumbers(low.text, high.text) <= 0 {
		return
	}
	k.add(diag.New(diag.ConstraintRange, high.pos, "%s %s is less than %s %s, so no value is valid",
		upper,
		high.text, lower, low.text).
		WithRelated(low.pos, "%s", lower))
}

// compareNumbers compares two numbers with 200 bits of precision. It returns 0 if either text is
// not a number, which has already been reported.
func compareNumbers(a, b string) int {
	x, _, errX := big.ParseFloat(a, 10, 200, big.ToNearestEven)
	y, _, errY := big.ParseFloat(b, 10, 200, big.ToNearestEven)
	if errX != nil || errY != nil {
		return 0
	}
	return x.Cmp(y)
}
