package canonical

import "bytes"

// Statements returns the tokens of SQL, each followed by one space. Comments are left out, and
// unquoted words are in lower case. The body of a dollar-quoted function counts as SQL too.
func Statements(text []byte) []byte { return sqlForm(text, false) }

func sqlForm(text []byte, keepComments bool) []byte {
	out := make([]byte, 0, len(text)+len(text)/4)
	for len(text) > 0 {
		n := 1
		switch c := text[0]; {
		case c <= ' ':
		case isInWord(c):
			for n = 0; n < len(text) && isInWord(text[n]); n++ {
				if c = text[n]; 'A' <= c && c <= 'Z' {
					c += 'a' - 'A'
				}
				out = append(out, c)
			}
			out = append(out, ' ')
		case commentLength(text) > 0:
			n = commentLength(text)
			if keepComments {
				out = append(appendWords(out, string(text[:n])), '\n')
			}
		case bytes.HasPrefix(text, []byte("!=")):
			n, out = 2, append(out, "<> "...)
		default:
			n = symbolLength(text)
			out = append(append(out, text[:n]...), ' ')
		}
		text = text[n:]
	}
	return out
}

func isInWord(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' || c == '_' || c == '$' || c > 127
}

// commentLength returns the length of the comment at the start of text, or 0. MySQL executes
// comments that start with /*! or /*+, so those do not count.
func commentLength(text []byte) int {
	if bytes.HasPrefix(text, []byte("--")) {
		line, _, _ := bytes.Cut(text, []byte("\n"))
		return len(line)
	}
	if rest, ok := bytes.CutPrefix(text, []byte("/*")); ok {
		if end := bytes.Index(rest, []byte("*/")); end >= 0 && rest[0] != '!' && rest[0] != '+' {
			return end + len("/**/")
		}
	}
	return 0
}

// symbolLength returns the length of the quoted text, operator or punctuation that starts text.
func symbolLength(text []byte) (n int) {
	if quote := text[0]; quote == '\'' || quote == '"' || quote == '`' {
		for n < len(text) && text[n] == quote { // a doubled quote continues the text
			n += bytes.IndexByte(text[n+1:], quote) + 2 // 1 if the quote is not closed
		}
		return n
	}
	switch string(text[:min(2, len(text))]) {
	case "<>", "<=", ">=", "::", ":=", "||", "->", "=>", "<<", ">>", "!~":
		return 2
	}
	return 1
}
