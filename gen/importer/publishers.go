package importer

import (
	"cmp"
	"regexp"
)

// The keywords with which publishers declare an event's type in its schema.
const (
	detailTypeKey = "x-amazon-events-detail-type"
	sourceKey     = "x-amazon-events-source"
	stripeKey     = "x-stripeEvent"
	googleKey     = "cloudeventTypes"
)

// innerVersion matches the version in a type such as google.cloud.storage.object.v1.deleted.
var innerVersion = regexp.MustCompile(`^(.+)\.v([1-9][0-9]{0,3})(\..+)$`)

// schemaEvent adds the event that a schema describes, or several if its publisher lists several
// types. The publisher's keywords are in n or in about.
func (c *converter) schemaEvent(n, about *node, s shape) {
	keyword := func(key string) *node { return cmp.Or(n.get(key), about.get(key)) }
	e := &event{at: n, doc: cmp.Or(docOf(n), docOf(about)), shape: s}
	switch {
	case len(keyword(googleKey).all()) > 0:
		for _, item := range keyword(googleKey).children {
			one, name := *e, cmp.Or(item.text, item.str("name"))
			one.hasAttributes, one.declared = true, map[string]string{attributeType: name}
			if c.spend(item, 1000) {
				c.addEvent(&one, innerVersion.ReplaceAllString(name, "$1$3@$2"), name)
			}
		}
		return
	case keyword(detailTypeKey) != nil:
		e.places = places{"body.detail-type", "body.id", ""}
		e.declared = map[string]string{"body.detail-type": keyword(detailTypeKey).text}
		if source := keyword(sourceKey); source != nil {
			e.declared["body.source"] = source.text
		}
	case keyword(stripeKey) != nil:
		e.places = places{"body.type", "body.id", "body.data"}
		e.declared = map[string]string{"body.type": keyword(stripeKey).str("type")}
		if keyword(stripeKey).str("kind") == "thin" { // The schema describes the whole event.
			e.places.payload = ""
		}
	case discriminatorOf(about) != "" && n != about:
		e.places.typ = "body." + pathStep.Replace(discriminatorOf(about))
	default:
		c.unwrapIfCloudEvent(e)
	}
	c.addEvent(e, eventLabels(n)...)
}
