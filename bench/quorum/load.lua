-- bench/quorum/load.lua: the requests that wrk sends for bench/quorum/run.
-- Arguments: METHOD KEYS VALUE_BYTES SEED. The method FILL writes the keys in order, from the key SEED.
local method, keys, value, position

function init(arguments)
    method, keys, position = arguments[1], tonumber(arguments[2]), tonumber(arguments[4])
    value = method ~= "GET" and string.rep("v", tonumber(arguments[3])) or nil
    math.randomseed(position)
end

function request()
    if method == "FILL" then
        position = position + 1
        return wrk.format("PUT", "/key-" .. position % keys, nil, value)
    end
    return wrk.format(method, "/key-" .. math.random(0, keys - 1), nil, value)
end

-- wrk also counts a read error for each connection that the server closes after its response.
function done(summary)
    io.write(string.format('\n{"responses": %d, "failures": %d}\n', summary.requests, summary.errors.status))
end
