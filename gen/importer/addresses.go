package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// topicBindings lists the members of a channel's bindings that name its topic, by protocol.
var topicBindings = [][]string{
	{"amqp", "exchange", "name"}, {"googlepubsub", "topic"}, {"nats", "subject"},
	{"redis", "channel"}, {"sns", "name"},
}

// address returns the Topic and Pattern of a channel's receptions. Generators write the broker's
// names in several places, so every place counts: a consumer that is missed could lose its events.
func (c *converter) address(address string, channel, root *node) Reception {
	bindings := c.dereference(channel.get("bindings"))
	address = cmp.Or(c.dereference(bindings.get("kafka")).str("topic"), address)

	names := []string{address, topicIn(address)}
	for _, path := range topicBindings {
		member := bindings
		for _, key := range path[:len(path)-1] {
			member = c.dereference(member.get(key))
		}
		names = append(names, topicIn(member.str(path[len(path)-1])))
	}
	// In AsyncAPI 3, FastStream names the exchange only in the key QUEUE:EXCHANGE:HANDLER.
	if parts := strings.Split(channel.key, ":"); len(parts) == 3 && bindings.get("amqp") != nil {
		names = append(names, parts[1])
	}

	pattern := new(Pattern)
	pattern.add(regexp.QuoteMeta(validTopic(address)), nil) // as import names the topic
	isKafka := bindings.get("kafka") != nil || c.hasKafkaServer(root)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		expression := c.topicExpression(name, channel)
		pattern.add(expression, nil)
		if nameOf := brokerNaming(name); nameOf != nil {
			pattern.add(expression, nameOf)
		}

		isKafkaPattern := isKafka && strings.ContainsAny(name, "*+?$")
		if isKafkaPattern || onlyAsExpression.MatchString(name) {
			pattern.add(name, nil)
		}
	}
	return Reception{Topic: address, Pattern: pattern}
}

// onlyAsExpression finds a ".*" or ".+" that is not a whole word after another, as in shop-.*, and
// so is unlikely to be a wildcard.
var onlyAsExpression = regexp.MustCompile(`(^|[_-])\.[*+]|\.[*+][^./]`)

func (c *converter) hasKafkaServer(root *node) bool {
	return slices.ContainsFunc(root.get("servers").all(), func(server *node) bool {
		return strings.HasPrefix(c.dereference(server).str("protocol"), "kafka")
	})
}

// addressPart matches a parameter, a wildcard with any separator that it can absorb, or a
// character.
var addressPart = regexp.MustCompile(`(?s)\$?\{[^{}]*\}|[./]#|^#[./]|.`)

// topicExpression returns a regular expression for the topics that an address can stand for. A
// document need not name its broker, so this accepts the wildcards of NATS, AMQP and MQTT, the
// regular expressions of Kafka, and AsyncAPI's parameters.
func (c *converter) topicExpression(address string, channel *node) string {
	if strings.HasPrefix(address, "^") || strings.ContainsAny(address, `\[(|`) {
		return address
	}
	var expression strings.Builder
	for _, at := range addressPart.FindAllStringIndex(address, -1) {
		before, part, after := address[:at[0]], address[at[0]:at[1]], address[at[1]:]
		isWord := func(separator string) bool {
			return strings.HasSuffix(separator+before, separator) &&
				strings.HasPrefix(after+separator, separator)
		}
		switch {
		case len(part) > 1 && strings.HasSuffix(part, "}"):
			expression.WriteString(c.parameterExpression(strings.Trim(part, "${}"), channel))
		case part == ".#", part == "/#":
			expression.WriteString(`(?:[./].+)?`)
		case part == "#.", part == "#/":
			expression.WriteString(`(?:.+[./])?`)
		case part == "*" && isWord("."):
			expression.WriteString(`[^.]+`)
		case part == "+" && (isWord("/") || isWord(".")):
			expression.WriteString(`[^/]+`)
		case part == "*", part == "#":
			expression.WriteString(`.*`)
		case part == ">":
			expression.WriteString(`.+`)
		default:
			expression.WriteString(regexp.QuoteMeta(part))
		}
	}
	return expression.String()
}

// parameterExpression matches a parameter's values. AsyncAPI 2 lists them in the schema.
func (c *converter) parameterExpression(name string, channel *node) string {
	parameter := c.dereference(c.dereference(channel.get("parameters")).get(name))
	var values []string
	for _, v := range cmp.Or(c.dereference(parameter.get("schema")), parameter).get("enum").all() {
		values = append(values, regexp.QuoteMeta(v.text))
	}
	if values == nil {
		return `[^/]+`
	}
	return "(?:" + strings.Join(values, "|") + ")"
}
