-- Writes a group's position again, unless it has pending entries, so that it survives a restart;
-- see "Restarts" in ../doc.go.
local group = groups()[groupName]
if group and group.pending == 0 and group['entries-read'] then
  redis.call('XGROUP', 'SETID', stream, groupName, group['last-delivered-id'],
    'ENTRIESREAD', group['entries-read'])
end
return 1
