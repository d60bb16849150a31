package payload

import (
	"net/netip"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The format checks follow the conventions of constraint.go.

// Email checks that *v is a single address such as ann@example.org, without a display name. Letters
// of any script are allowed on both sides of the @. It does not check that the mailbox exists.
func Email[S ~string](field string, v *S) error {
	return format(field, v, "an email address", func(s string) bool {
		local, domain, ok := strings.CutLast(s, "@")
		return ok && local != "" && len(local) <= 64 && len(s) <= 254 &&
			isHostname(domain, isOfWord) &&
			!strings.ContainsFunc(local, func(r rune) bool {
				return r == ' ' || !unicode.IsPrint(r) || strings.ContainsRune("@,;:<>()[]", r)
			})
	})
}

// isOfWord reports whether r can be part of a word. Many scripts need marks and joiners.
func isOfWord(r rune) bool {
	return unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit, unicode.Join_Control)
}

// Hostname checks that *v is an RFC 1123 name: labels of letters, digits and hyphens, joined by
// dots. Internationalised names must be in ASCII form: xn--bcher-kva.example.
func Hostname[S ~string](field string, v *S) error {
	return format(field, v, "a hostname", func(s string) bool {
		return isHostname(s, func(r rune) bool { return false })
	})
}

// isHostname takes letters and digits of ASCII, and further letters.
func isHostname(s string, further func(rune) bool) bool {
	for label := range strings.SplitSeq(s, ".") {
		length := utf8.RuneCountInString(label)
		if length == 0 || length > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
		for _, r := range label {
			ascii := r < utf8.RuneSelf && (r == '-' || unicode.IsLetter(r) || unicode.IsDigit(r))
			if !ascii && !further(r) {
				return false
			}
		}
	}
	return len(s) <= 253
}

// URI checks that *v is a URI with a scheme, such as https://example.org/a or urn:isbn:0451450523.
func URI[S ~string](field string, v *S) error {
	return format(field, v, "a URI with a scheme", func(s string) bool {
		u, err := url.Parse(s)
		return err == nil && u.Scheme != "" && !strings.ContainsFunc(s, func(r rune) bool {
			return r <= ' ' || r >= utf8.RuneSelf || strings.ContainsRune("\"<>\\^`{|}", r)
		})
	})
}

// IPv4 checks that *v is an address such as 192.0.2.1.
func IPv4[S ~string](field string, v *S) error {
	return format(field, v, "an IPv4 address", func(s string) bool {
		a, err := netip.ParseAddr(s)
		return err == nil && a.Is4()
	})
}

// IPv6 checks that *v is an address such as 2001:db8::1, without a zone.
func IPv6[S ~string](field string, v *S) error {
	return format(field, v, "an IPv6 address", func(s string) bool {
		a, err := netip.ParseAddr(s)
		return err == nil && a.Is6() && a.Zone() == ""
	})
}

func format[S ~string](field string, v *S, what string, valid func(string) bool) error {
	if v == nil || valid(string(*v)) {
		return nil
	}
	return &Error{Path: field, Problem: "not " + what}
}
