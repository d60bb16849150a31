-- Removes the entries before a time, except from the first one that some group still needs.
local before = tonumber(ARGV[2])

if not streamInfo() then
  return 0
end
for _, group in pairs(groups()) do
  before = math.min(before, oldestNeeded(group) or before)
end
return redis.call('XTRIM', stream, 'MINID', before)
