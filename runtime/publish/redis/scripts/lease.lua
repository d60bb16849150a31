-- Takes or renews a lease, or releases it if the duration is 0. Returns 0 if it is another's.
local lease, token, duration = KEYS[2], ARGV[2], ARGV[3]

local owner = redis.call('GET', lease)
if owner and owner ~= token then
  return 0
end
if duration == '0' then
  redis.call('DEL', lease)
else
  redis.call('SET', lease, token, 'PX', duration)
end
return 1
