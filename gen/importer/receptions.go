package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// Reception is a kind of message that an application receives.
type Reception struct {
	Topic   string   // the channel's address, as the document has it
	Pattern *Pattern // matches the topics that the channel stands for
	// Type is the message's wire type if IsExact, and otherwise its name in the document. It is ""
	// if the document does not say which messages of the topic are received.
	Type    string
	IsExact bool
}

// Receptions returns the title of an AsyncAPI document, and the messages that its application
// receives. file is an absolute path. Payloads are not converted, so any schema format will do.
func Receptions(ctx context.Context, file string) (title string, all []Reception, err error) {
	c := newConverter(ctx, Options{Dir: filepath.Dir(file)})
	root, err := c.input(file)
	if err != nil {
		return "", nil, err
	}
	// A part that cannot be followed might hide a consumer.
	follow := func(n *node) *node {
		n = c.dereference(n)
		if ref := n.get("$ref"); ref != nil {
			err = cmp.Or(err, fmt.Errorf("cannot resolve %q", ref.text))
		}
		return n
	}
	switch major, _, _ := strings.Cut(root.str("asyncapi"), "."); major {
	case "2": // Other applications publish what this one receives.
		for _, entry := range follow(root.get("channels")).all() {
			channel := follow(entry)
			if operation := follow(channel.get("publish")); operation != nil {
				m := c.dereference(operation.get("message"))
				messages := []*node{m}
				if m.get("oneOf") != nil {
					messages = m.get("oneOf").children
				}
				address := c.address(entry.key, channel, root)
				all = append(all, c.received(root, address, messages)...)
			}
		}
	case "3":
		for _, entry := range follow(root.get("operations")).all() {
			operation := follow(entry)
			if operation.str("action") != "receive" {
				continue
			}
			channel := follow(operation.get("channel"))
			if !channel.is(kindObject) {
				return "", nil, fmt.Errorf("the operation %q has no channel", entry.key)
			}
			address := c.address(cmp.Or(channel.str("address"), channel.key), channel, root)
			messages := cmp.Or(operation.get("messages"), channel.get("messages")).all()
			all = append(all, c.received(root, address, messages)...)
		}
	default:
		return "", nil, errors.New("only AsyncAPI 2 and 3 are supported")
	}
	return root.get("info").str("title"), all, err
}

// received returns a copy of address for each kind of message.
func (c *converter) received(root *node, address Reception, messages []*node) (all []Reception) {
	if len(messages) == 0 {
		return []Reception{address}
	}
	for _, use := range messages {
		m := c.dereference(use)
		if m == nil {
			return []Reception{address}
		}
		var name string
		var types []*node
		for _, layer := range c.layers(m, root) {
			name = cmp.Or(name, layer.str("name"), layer.str("messageId"))
			if types == nil {
				types = c.typeConstants(layer)
			}
		}
		for _, t := range types {
			all = append(all, Reception{address.Topic, address.Pattern, t.text, true})
		}
		if types == nil {
			name = cmp.Or(name, label(m))
			all = append(all,
				Reception{address.Topic, address.Pattern, name, strings.Contains(name, "@")})
		}
	}
	return all
}

// typeConstants returns the values that a message allows for its CloudEvents type or type header.
func (c *converter) typeConstants(m *node) []*node {
	holders := c.dereference(m.get("headers")).get("properties").all()
	if body := c.dereference(m.get("payload")).get("properties"); body.get("specversion") != nil {
		holders = body.all()
	}
	for _, holder := range holders {
		if !typeHeader.MatchString(attributeHeader.ReplaceAllString(holder.key, "")) {
			continue
		}
		schema := c.dereference(holder)
		if constant := schema.get("const"); constant != nil {
			return []*node{constant}
		}
		return schema.get("enum").all()
	}
	return nil
}
