-- Delivers a group's next entries after the cursor. Returns the next cursor, the entries, the
-- number of entries that were found to be lost, 1 if the group has reached the stream's end, and
-- the group's position, as far as the session has seen it.
local lease, token, cursor, held = KEYS[2], ARGV[2], ARGV[3], tonumber(ARGV[4])
local position = ARGV[6]
local maxEntries, maxBytes = 128, 2 ^ 20 -- a read ends with the entry that reaches either

local owner = redis.call('GET', lease)
if owner and owner ~= token then
  return redis.error_reply('TAKEN another replica has taken the lease')
end

-- Entries are read one at a time, because their sizes are not known in advance.
local entries, bytes, lost = {}, 0, 0
local function add(entry, deliveries)
  entries[#entries + 1] = {entry[1], entry[2], deliveries}
  cursor = entry[1]
  for _, text in ipairs(entry[2]) do
    bytes = bytes + #text
  end
end

local function isBefore(id, other)
  local difference = milliseconds(id) - milliseconds(other)
  if difference == 0 then
    difference = tonumber(string.match(id, '%d+$')) - tonumber(string.match(other, '%d+$'))
  end
  return difference < 0
end

-- finish makes a second write, so that a restart keeps either all of the group's moves or none of
-- them; see "Restarts" in ../doc.go.
local function finish(atEnd)
  redis.call('SET', lease, token, 'XX', 'KEEPTTL')
  if lost > 0 then
    recordLoss('entries were removed before it had acknowledged them (' .. lost .. ')', ARGV[5])
  end
  return {cursor, entries, lost, atEnd and 1 or 0, position}
end

local pending = redis.call('XPENDING', stream, groupName, '(' .. cursor, '+', maxEntries)
for _, p in ipairs(pending) do
  cursor = p[1]
  local entry = redis.call('XCLAIM', stream, groupName, member, 0, cursor)[1]
  if entry then
    add(entry, p[4] + 1)
  else
    lost = lost + 1 -- XCLAIM has also removed it from the pending entries
  end
  if bytes >= maxBytes then
    break
  end
end
if #pending > 0 then
  return finish(false)
end

local group = groups()[groupName]
if isBefore(group['last-delivered-id'], position) then
  return redis.error_reply('REWOUND the group has moved back, as after a power failure')
elseif group.pending > held then
  return redis.error_reply('FORGOTTEN the server has lost acknowledgements, as in a failover')
end

cursor = group['last-delivered-id']
local atEnd = false
while #entries < maxEntries and bytes < maxBytes and not atEnd do
  local reply = redis.call('XREADGROUP', 'GROUP', groupName, member, 'COUNT', 1,
    'STREAMS', stream, '>')
  atEnd = not reply
  if reply then
    add(reply[1][2][1], 1)
  end
end
position = cursor

-- XINFO STREAM copies the first and last entries, which an idle consumer must not do every second.
if #entries == 0 and group.lag == 0 and group['entries-read'] and redis.call('XLEN', stream) > 0 then
  return {cursor, entries, 0, 1, position}
end

-- The group has passed every entry that was added, except for at most those that remain after this
-- read. Any of them that it has not counted were removed before it could read them.
local info, counted = streamInfo(), group['entries-read']
local passed = info['entries-added']
if counted and not atEnd then
  passed = math.min(passed, math.max(counted, passed - info.length) + #entries)
end
if counted then
  lost = math.max(0, passed - counted - #entries)
end
if (counted or atEnd) and passed ~= counted then
  redis.call('XGROUP', 'SETID', stream, groupName, cursor, 'ENTRIESREAD', passed)
end
return finish(atEnd)
