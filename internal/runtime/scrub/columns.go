package scrub

import (
	"errors"
	"regexp"
	"strings"
)

// A database quotes column values in some errors. The values can come from any row, so no payload
// reveals them. These errors are recognised by their codes, because servers translate messages.

// mysqlErrors describes the errors of MySQL and MariaDB whose messages can quote a value.
var mysqlErrors = map[string]string{
	"1062": "duplicate entry", "1586": "duplicate entry", "1859": "duplicate entry",
	"1557": "duplicate entry", "1761": "duplicate entry", "1762": "duplicate entry",

	"1292": "incorrect value", "1366": "incorrect value", "1367": "incorrect value",
	"1411": "incorrect value", "1525": "incorrect value", "1231": "incorrect value",
	"1918": "incorrect value", "1298": "unknown time zone", "1526": "no partition for a value",

	"1300": "invalid characters", "1977": "invalid characters", "3854": "invalid characters",
	"1690": "value out of range", "1916": "value out of range", "1917": "value out of range",
	"1470": "value too long", "3140": "invalid JSON", "3141": "invalid JSON",

	"1064": "syntax error", // it quotes the statement, into which a driver may have put values
}

var (
	mysqlHeader = regexp.MustCompile(`Error (\d{4})(?: \(\w{5}\))?: `)
	// In these English messages the value has a known place, so the key or column can be kept.
	mysqlEnglish = regexp.MustCompile(
		`(?s)^(Duplicate entry |[\w ]*ncorrect \w+ value: )'.*'( for (?:key|column) .*)`)

	// PostgreSQL's class 22 is that of data exceptions. The drivers put the code last.
	postgresCode = regexp.MustCompile(` \((?:SQLSTATE[ =])?22[0-9A-Z]{3}\)`)
)

// quotationMarks are those of PostgreSQL's translations.
const quotationMarks = `"'«»„“”「」`

// withoutColumnValues returns the text of err without the values that a database quoted.
func withoutColumnValues(err error, text string) string {
	if message := dataException(err); message != "" && strings.Contains(text, message) {
		return withoutMySQLValues(strings.ReplaceAll(text, message, withoutQuotation(message)))
	}
	if codes := postgresCode.FindAllStringIndex(text, -1); codes != nil {
		end := codes[len(codes)-1][0]
		text = withoutQuotation(text[:end]) + text[end:]
	}
	return withoutMySQLValues(text)
}

// dataException returns the text of the PostgreSQL data exception that err wraps, or "".
func dataException(err error) string {
	defer func() { _ = recover() }() // a method of a nil pointer
	var server interface {
		error
		SQLState() string
	}
	if errors.As(err, &server) && strings.HasPrefix(server.SQLState(), "22") {
		return server.Error()
	}
	return ""
}

// withoutQuotation removes everything from the first quotation mark to the last, because a value
// can contain such marks too.
func withoutQuotation(text string) string {
	isMark := func(r rune) bool { return strings.ContainsRune(quotationMarks, r) }
	isOther := func(r rune) bool { return !isMark(r) }
	first := strings.IndexFunc(text, isMark)
	if first < 0 {
		return text
	}
	return text[:first] + `"…"` + text[len(strings.TrimRightFunc(text, isOther)):]
}

// withoutMySQLValues replaces a message that can quote a value. The rest of text goes with it,
// because nothing marks the end of the message.
func withoutMySQLValues(text string) string {
	for _, at := range mysqlHeader.FindAllStringSubmatchIndex(text, -1) {
		description := mysqlErrors[text[at[2]:at[3]]]
		if description == "" {
			continue
		}
		before, message := text[:at[1]], text[at[1]:]
		if parts := mysqlEnglish.FindStringSubmatch(message); parts != nil {
			return before + parts[1] + "'…'" + withoutMySQLValues(parts[2])
		}
		return before + description
	}
	return text
}
