package catalogue

import (
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

var breakingTable = table[[]Exception]{what: "breaking", keys: []key[[]Exception]{
	{"allow", kindList, true, "a list of changes, each with its rule, its subject and a reason",
		func(d *decoder, p source.Pair, all *[]Exception) {
			for _, item := range p.Value.Items {
				if item.Kind != source.Mapping {
					d.add(diag.New(diag.ValueKind, item.Pos, "an item of %q must be a mapping, "+
						"not %s",
						p.Key.Text, item.Kind).
						WithHelp("write {rule: FIELD_SAME_TYPE, subject: order.placed@1.total, " +
							"reason: …}"))
					continue
				}
				x := Exception{Pos: item.Pos}
				exceptionTable.decode(d, item, item.Pos, &x)
				*all = append(*all, x)
			}
		}},
}}

var exceptionTable = table[Exception]{what: "an exception", keys: []key[Exception]{
	{"rule", kindText, true, "the rule that the change breaks, such as FIELD_SAME_TYPE",
		func(d *decoder, p source.Pair, x *Exception) {
			x.Rule = d.comparingRule(p.Value)
		}},
	{"subject", kindText, true, "the item that changed, such as order.placed@1.total",
		func(_ *decoder, p source.Pair, x *Exception) {
			x.Subject, x.Pos = text(p.Value), p.Value.Pos
		}},
	{"reason", kindText, true, "the reason for accepting the change",
		func(_ *decoder, p source.Pair, x *Exception) {
			x.Reason = text(p.Value)
		}},
	{"until", kindDate, false, "the last day on which the exception applies, such as 2026-11-30",
		func(_ *decoder, p source.Pair, x *Exception) {
			x.Until, _ = time.Parse(time.DateOnly, p.Value.Text)
		}},
}}

// comparingRule reads the ID of a rule that a change can break.
func (d *decoder) comparingRule(v *source.Node) string {
	var ids []string
	for _, r := range diag.Rules() {
		if r.Category.Compares() {
			ids = append(ids, r.ID)
		}
	}
	if slices.Contains(ids, v.Text) {
		return v.Text
	}
	x := diag.New(diag.ValueUnknown, v.Pos, "%q is not a compatibility rule", v.Text)
	if near := diag.Nearest(strings.ToUpper(v.Text), ids); near != "" {
		x = x.WithHelp("did you mean %q?", near)
	} else {
		x = x.WithHelp("outboxgen rules lists them: json, source, topology and storage")
	}
	d.add(x)
	return ""
}
