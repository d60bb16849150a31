package protoscan

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var protoToken = regexp.MustCompile(
	`(?s)//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|[\w.]+|\S`)

// essentialOptions are the options that decide whether a message is valid, or how it is encoded.
var essentialOptions = strings.Fields(`allow_alias default deprecated_legacy_json_field_conflicts
	json_name message_set_wire_format packed features enum_type field_presence
	json_format message_encoding repeated_field_encoding utf8_validation`)

// editor blanks parts of a .proto file, so that the compiler's errors keep their positions.
//
// The compiler does not know edition 2024, which encodes messages like edition 2023. Such a file
// loses the newer syntax, and becomes one of edition 2023.
type editor struct {
	text   []byte
	tokens []string // without comments
	starts []int    // of the tokens

	keptOptions []string
	// isAvailable is nil if the file keeps all its imports, services and extensions.
	isAvailable func(path string) bool
}

func newEditor(text string) *editor {
	e := &editor{text: []byte(text)}
	for _, span := range protoToken.FindAllStringIndex(text, -1) {
		if token := text[span[0]:span[1]]; token[0] != '/' || token == "/" {
			e.tokens = append(e.tokens, token)
			e.starts = append(e.starts, span[0])
		}
	}
	return e
}

// maxNesting limits the nesting of brackets, because the compiler needs quadratic time for it.
// Protobuf itself allows 31 levels of messages.
const maxNesting = 256

var tooDeep = fmt.Sprintf("the nesting exceeds the limit of %d levels", maxNesting)

// findDeepNesting returns the offset of the first bracket beyond maxNesting, or -1.
func (e *editor) findDeepNesting() int {
	depth := 0
	for i, token := range e.tokens {
		switch token {
		case "{", "[", "(", "<":
			depth++
		case "}", "]", ")", ">":
			depth = max(depth-1, 0)
		}
		if depth > maxNesting {
			return e.starts[i]
		}
	}
	return -1
}

// reduceForCodec returns the file without the parts that do not affect its messages: services,
// extensions, most options, and the imports for which isAvailable is false. A file then compiles
// without the imports that only those parts need.
func (e *editor) reduceForCodec(isAvailable func(path string) bool) string {
	e.keptOptions = append(slices.Clip(essentialOptions), mapEntryOption)
	e.isAvailable = isAvailable
	return e.reduce()
}

// reduceForDeclarations returns the file without the options that [Parse] does not read. That
// includes map_entry, so a map that a registry has printed as a list of messages stays such a list.
func (e *editor) reduceForDeclarations() string {
	e.keptOptions = append(slices.Clip(essentialOptions), "deprecated")
	return e.reduce()
}

func (e *editor) reduce() string {
	for i := 0; i < len(e.tokens); i++ {
		if e.token(i) == "[" {
			i = e.reduceList(i)
		} else if i == 0 || strings.Contains(";{}", e.token(i-1)) {
			i = e.reduceStatement(i)
		}
	}
	return string(e.text)
}

// reduceStatement edits the statement that starts at a token, and returns the last token that it
// has dealt with.
func (e *editor) reduceStatement(i int) (last int) {
	switch e.token(i) {
	case "edition":
		if i == 0 && strings.Trim(e.token(i+2), `"'`) == "2024" {
			copy(e.text[e.starts[i+2]+1:], "2023")
		}
	case "export", "local":
		if (e.token(i+1) == "message" || e.token(i+1) == "enum") && e.token(i+3) == "{" {
			e.blank(i, i)
		}
	case "import":
		e.reduceImport(i)
	case "service", "extend":
		if e.isAvailable == nil || e.token(i+2) != "{" {
			break
		}
		// A group declares a message, which counts in the indexes of a registry's framing.
		if end := e.find(i+3, "}"); !slices.Contains(e.tokens[i:end], "group") {
			e.blank(i, end)
			return end
		}
	case "option":
		end := e.find(i, ";")
		if !e.reduceOption(i + 1) {
			e.blank(i, end)
		}
		return end
	}
	return i
}

// reduceImport edits the import that starts at a token.
func (e *editor) reduceImport(i int) {
	isForOptions := e.token(i+1) == "option" // as in edition 2024
	if e.isAvailable == nil {
		if isForOptions {
			e.blank(i+1, i+1)
		}
		return
	}
	for n := i + 1; n <= i+2; n++ {
		path := strings.Trim(e.token(n), `"'`)
		isPath := path != e.token(n) && e.token(n+1) == ";"
		if isPath && (isForOptions || !e.isAvailable(path)) {
			e.blank(i, n+1)
		}
	}
}

// reduceList edits the options in the brackets that open at a token, and returns the closing one.
func (e *editor) reduceList(opening int) (closing int) {
	closing, hasOption := opening, false
	for closing == opening || e.token(closing) == "," {
		separator := closing
		closing = e.find(separator+1, ",]")
		isKept := e.reduceOption(separator + 1)
		if !isKept {
			e.blank(separator+1, closing-1)
		}
		if separator != opening && !(isKept && hasOption) {
			e.blank(separator, separator)
		}
		hasOption = hasOption || isKept
	}
	if !hasOption {
		e.blank(opening, closing)
	}
	return closing
}

// reduceOption reports whether the option whose name starts at a token is essential. If the option
// sets several features at once, it blanks those that are not.
func (e *editor) reduceOption(name int) (isEssential bool) {
	if e.token(name) == "features" && e.token(name+2) == "{" {
		for i, end := name+3, e.find(name+3, "}"); i < end; i++ {
			if slices.Contains(e.keptOptions, e.token(i)) && e.token(i+1) == ":" {
				i += 2
			} else {
				e.blank(i, i)
			}
		}
	}

	// The longest name that is kept has three tokens, as in "features . field_presence".
	var whole strings.Builder
	for i := name; i <= name+3 && !strings.Contains("=;", e.token(i)); i++ {
		whole.WriteString(e.token(i))
	}
	return slices.Contains(e.keptOptions, strings.TrimPrefix(whole.String(), "features."))
}

// token returns "" beyond the end of the file.
func (e *editor) token(i int) string {
	if i >= len(e.tokens) {
		return ""
	}
	return e.tokens[i]
}

// find returns the next token that is one of some characters and is outside further brackets, or
// else the number of tokens.
func (e *editor) find(from int, characters string) int {
	depth := 0
	for i := from; i < len(e.tokens); i++ {
		switch token := e.tokens[i]; {
		case depth == 0 && strings.Contains(characters, token):
			return i
		case strings.Contains("([{", token):
			depth++
		case strings.Contains(")]}", token):
			depth--
		}
	}
	return len(e.tokens)
}

// blank replaces the tokens from first to last with spaces. It leaves a part that is not closed,
// so that the compiler reports the mistake.
func (e *editor) blank(first, last int) {
	for i := first; i <= last && last < len(e.tokens); i++ {
		copy(e.text[e.starts[i]:], strings.Repeat(" ", len(e.tokens[i])))
	}
}
