-- Changes the quantity of one item in an order that is stored as JSON. Returns the new total in cents.
local key, sku, quantity = KEYS[1], ARGV[1], tonumber(ARGV[2])
local order = cjson.decode(redis.call('GET', key))

local total = 0
for _, item in ipairs(order.items) do
  if item.sku == sku then
    item.quantity = quantity
  end
  total = total + item.quantity * item.cents
end
order.total = total
order.version = order.version + 1

redis.call('SET', key, cjson.encode(order))
return total
