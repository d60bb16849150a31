-- Takes the next step towards an existing stream and group, and returns its name, or 'done'. Each
-- run writes at most once; see "Restarts" in ../doc.go.
local known, mustExist = KEYS[4], ARGV[2] == '1'

local info = streamInfo()
if groupName == '' then
  if not info then
    redis.call('XADD', stream, 'MAXLEN', 0, '0-1', 'payload', '') -- leaves the stream empty
  end
  return 'done'
end
if info and groups()[groupName] then
  redis.call('SET', known, 1, 'NX')
  return 'done'
end

local isLost, loss = mustExist or redis.call('GET', known), 'its group was missing'
if isLost and not string.find(redis.call('GET', KEYS[3]) or '', loss, 1, true) then
  recordLoss(loss, ARGV[3])
  return 'recorded'
end

-- The entries that are already gone count as read, so that they are not reported as lost.
local gone = info and info['entries-added'] - info.length or 0
redis.call('XGROUP', 'CREATE', stream, groupName, 0, 'MKSTREAM', 'ENTRIESREAD', gone)
return isLost and 'restored' or 'created'
