package mysqllogin

import (
	"cmp"
	"regexp"
	"strings"
)

// safeEncodings matches lists of character sets, and collations, in which no character contains the
// byte of a backslash or a quote. In others, such as GBK, escaping does not prevent SQL injection.
var safeEncodings = regexp.MustCompile(`^((utf8(mb[34])?|latin1|ascii)(_\w+)?(,|$))+$`)

// WithInterpolation adds interpolateParams=true to a DSN, which saves a round trip for each
// statement. It returns the DSN unchanged if that sets interpolateParams or a character set
// variable, or has a charset or collation other than UTF-8, latin1 or ASCII.
//
// Unless the DSN has a charset, the result names that of its collation. The driver then sends SET
// NAMES, so that a server cannot substitute an unsafe default of its own.
//
// Use the result for a pool that runs only outboxgen's statements, such as the relay's.
// Interpolation changes the meaning of other statements: for example, a FLOAT is read with six
// digits, and a []byte is no longer JSON text. docs/operations/mysql.md lists the differences.
func WithInterpolation(dsn string) string {
	_, database, hasSlash := strings.CutLast(dsn, "/")
	if !hasSlash {
		return dsn
	}
	_, query, hasQuery := strings.Cut(database, "?")
	encoding := map[string]string{}
	for option := range strings.SplitSeq(query, "&") {
		switch name, value, _ := strings.Cut(strings.ToLower(option), "="); {
		case name == "interpolateparams", strings.Contains(name, "character_set_"),
			strings.Contains(name, "collation_"):
			return dsn
		case name == "charset", name == "collation":
			if !safeEncodings.MatchString(value) {
				return dsn
			}
			encoding[name] = value
		}
	}
	added := "interpolateParams=true"
	if encoding["charset"] == "" {
		collation := cmp.Or(encoding["collation"], "utf8mb4_general_ci") // the driver's default
		charset, _, _ := strings.Cut(collation, "_")
		added += "&charset=" + charset
		if encoding["collation"] == "" {
			added += "&collation=" + collation
		}
	}
	if hasQuery {
		return dsn + "&" + added
	}
	return dsn + "?" + added
}
