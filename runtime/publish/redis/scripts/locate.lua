-- Looks for the entries whose ids follow the group among the arguments, and describes the stream in
-- JSON; see located. The second key identifies the stream's server.
local found = {}
for i = 2, #ARGV do
  found[ARGV[i]] = #redis.call('XRANGE', stream, ARGV[i], ARGV[i]) > 0
end

local state = {Found = found, Identity = redis.call('GET', KEYS[2]) or ''}
local info = streamInfo()
if info then
  -- Counts are strings, because cjson would round them to 14 digits.
  state.Added = string.format('%.0f', info['entries-added'])
  state.Length = string.format('%.0f', info.length)
  state.First = info['first-entry'] and info['first-entry'][1] or nil
  state.Last, state.LastDeleted = info['last-generated-id'], info['max-deleted-entry-id']
end
return cjson.encode(state)
