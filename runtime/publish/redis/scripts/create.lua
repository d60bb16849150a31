-- Creates the stream, and any group at its start. Returns 1 if it created the group.
local info = streamInfo()
if not info then
  -- Only the creation of a group can make a stream that has never had an entry.
  redis.call('XGROUP', 'CREATE', stream, 'outboxgen', 0, 'MKSTREAM')
  redis.call('XGROUP', 'DESTROY', stream, 'outboxgen')
  info = streamInfo()
end
if groupName == '' or groups()[groupName] then
  return 0
end

-- The entries that are already gone count as read, so that they are not reported as lost.
local gone = info['entries-added'] - info.length
redis.call('XGROUP', 'CREATE', stream, groupName, 0, 'ENTRIESREAD', gone)
return 1
