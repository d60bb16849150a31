outboxgen: 1
service: shop/[a](b)*c*;#x
go: {package: events, dir: events}
database: {engine: postgresql}
types:
  Mark: {enum: [Tag: "<b>", Fence: "```", None: ""], open: true}
  Note: {union: {tag: "a|b", of: {text: {mark: Mark}, none: {}}}}
events:
  note.added@1:
    doc: "<script>x</script> & [link](x)\n\n# Heading\n```\n    1. _item_\n---\n\e[31m\u202E"
    topic: end
    key: note_id
    headers: {$ref: "#/nowhere"}
    payload:
      note_id: uuid
      note: {type: "Note?", doc: "a | b\n![image](x)", pii: true}
      code: {type: string, json_name: "<i>|", pattern: "^(a|`b`)\\.*$"}
  note.indexed@1: {topic: notes/_index_, deprecated: "</table>", payload: [Mark]}
  note.shared@1: {topic: wrapped, wire_type: "<Shared>", payload: {}}
  note.copied@1: {topic: bare, payload: {}}
  page.scanned@1:
    topic: scanner
    external: {type: body.kind, id: header.Scan-Id, payload: body.page}
    payload: {}
topics:
  wrapped: {envelope: structured}
  bare: {envelope: plain, id_header: event-id}
consumers:
  end: {doc: "--> <img src=x>", handles: [note.added@1, page.scanned@1], emits: [note.indexed@1]}
