outboxgen: 1
service: all/scalars
go: {package: events, dir: events, examples: true}
database: {engine: postgresql}
relay: {shards: 1, retention: 90m}
defaults: {topic: scalars}

types:
  Point:
    fields: {x: int32, nearest: "Point?"}
  Colour:
    enum: [red, green]

events:
  scalar.seen@1:
    doc: Every type, as a field, an optional one, a list, a map, and with optional elements.
    payload:
      bool_plain: bool
      bool_maybe: bool?
      bool_list: "[bool]"
      bool_map: "{string: bool}"
      bool_list_maybe: "[bool]?"
      bool_map_maybe: "{string: bool}?"
      bool_maybe_list: "[bool?]"
      bool_maybe_map: "{string: bool?}"
      string_plain: string
      string_maybe: string?
      string_list: "[string]"
      string_map: "{string: string}"
      string_list_maybe: "[string]?"
      string_map_maybe: "{string: string}?"
      string_maybe_list: "[string?]"
      string_maybe_map: "{string: string?}"
      int32_plain: int32
      int32_maybe: int32?
      int32_list: "[int32]"
      int32_map: "{string: int32}"
      int32_list_maybe: "[int32]?"
      int32_map_maybe: "{string: int32}?"
      int32_maybe_list: "[int32?]"
      int32_maybe_map: "{string: int32?}"
      int64_plain: int64
      int64_maybe: int64?
      int64_list: "[int64]"
      int64_map: "{string: int64}"
      int64_list_maybe: "[int64]?"
      int64_map_maybe: "{string: int64}?"
      int64_maybe_list: "[int64?]"
      int64_maybe_map: "{string: int64?}"
      float64_plain: float64
      float64_maybe: float64?
      float64_list: "[float64]"
      float64_map: "{string: float64}"
      float64_list_maybe: "[float64]?"
      float64_map_maybe: "{string: float64}?"
      float64_maybe_list: "[float64?]"
      float64_maybe_map: "{string: float64?}"
      decimal_plain: decimal
      decimal_maybe: decimal?
      decimal_list: "[decimal]"
      decimal_map: "{string: decimal}"
      decimal_list_maybe: "[decimal]?"
      decimal_map_maybe: "{string: decimal}?"
      decimal_maybe_list: "[decimal?]"
      decimal_maybe_map: "{string: decimal?}"
      uuid_plain: uuid
      uuid_maybe: uuid?
      uuid_list: "[uuid]"
      uuid_map: "{string: uuid}"
      uuid_list_maybe: "[uuid]?"
      uuid_map_maybe: "{string: uuid}?"
      uuid_maybe_list: "[uuid?]"
      uuid_maybe_map: "{string: uuid?}"
      timestamp_plain: timestamp
      timestamp_maybe: timestamp?
      timestamp_list: "[timestamp]"
      timestamp_map: "{string: timestamp}"
      timestamp_list_maybe: "[timestamp]?"
      timestamp_map_maybe: "{string: timestamp}?"
      timestamp_maybe_list: "[timestamp?]"
      timestamp_maybe_map: "{string: timestamp?}"
      date_plain: date
      date_maybe: date?
      date_list: "[date]"
      date_map: "{string: date}"
      date_list_maybe: "[date]?"
      date_map_maybe: "{string: date}?"
      date_maybe_list: "[date?]"
      date_maybe_map: "{string: date?}"
      duration_plain: duration
      duration_maybe: duration?
      duration_list: "[duration]"
      duration_map: "{string: duration}"
      duration_list_maybe: "[duration]?"
      duration_map_maybe: "{string: duration}?"
      duration_maybe_list: "[duration?]"
      duration_maybe_map: "{string: duration?}"
      bytes_plain: bytes
      bytes_maybe: bytes?
      bytes_list: "[bytes]"
      bytes_map: "{string: bytes}"
      bytes_list_maybe: "[bytes]?"
      bytes_map_maybe: "{string: bytes}?"
      bytes_maybe_list: "[bytes?]"
      bytes_maybe_map: "{string: bytes?}"
      json_plain: json
      json_maybe: json?
      json_list: "[json]"
      json_map: "{string: json}"
      json_list_maybe: "[json]?"
      json_map_maybe: "{string: json}?"
      json_maybe_list: "[json?]"
      json_maybe_map: "{string: json?}"
      point_plain: Point
      point_maybe: Point?
      point_list: "[Point]"
      point_map: "{string: Point}"
      point_list_maybe: "[Point]?"
      point_map_maybe: "{string: Point}?"
      point_maybe_list: "[Point?]"
      point_maybe_map: "{string: Point?}"
      colour_plain: Colour
      colour_maybe: Colour?
      colour_list: "[Colour]"
      colour_map: "{string: Colour}"
      colour_list_maybe: "[Colour]?"
      colour_map_maybe: "{string: Colour}?"
      colour_maybe_list: "[Colour?]"
      colour_maybe_map: "{string: Colour?}"
  nesting.seen@1:
    doc: Lists and maps in each other.
    payload:
      grid: "[[int32]]"
      by_name: "{string: [Point]}"
      maybe_rows: "[[int32]?]"
      maybe_maps: "{string: {string: Point?}?}?"
  text.keyed@1:
    doc: A key of type string.
    key: id
    payload: {id: string}
  number.keyed@1:
    doc: A key of type int32.
    key: id
    payload: {id: int32}
  big.keyed@1:
    doc: A key of type int64.
    key: id
    payload: {id: int64}
  unsigned.keyed@1:
    doc: A key of type uint32.
    key: id
    payload: {id: uint32, large: {type: uint64, min: 18446744073709551615}}
  day.keyed@1:
    doc: A key of type date.
    key: id
    payload: {id: date}
  path.keyed@1:
    doc: A key within a struct.
    key: at.x
    payload: {at: Point}
  shape.borrowed@1:
    topic: shapes
    payload:
      closed_at: never|null
      none: [never]
