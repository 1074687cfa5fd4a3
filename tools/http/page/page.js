// The page polls its server every two seconds, and fetches the large lists when they change.
// Names and metadata are inserted as text, never as markup. members.js draws the member table, and
// load.js the load of a storage cluster.
'use strict';

const PERIOD_MS = 2000;
const ANSWER_MS = 10000; // without an answer for so long the page says so
const OWNERS = 3;
const EVENTS_SHOWN = 100;
const EVENTS_KEPT = 1024; // by the server
const FORMER_SHOWN = 20;
const IMPAIRED_SHOWN = 10;
const ROLL_CALL_POLL_MS = 100;
const $ = id => document.getElementById(id);

const seen = { members: [], ringMembers: [], shares: new Map(), replicas: new Map(), loads: new Map(), history: null, zones: [], circle: null, view: -1, ring: '', at: 0, owners: OWNERS,
  nextReplicas: null, topology: null, rosterRing: '', events: null, former: [], load: null };
const texts = new Intl.Collator(undefined, { numeric: true });
let stopEpoch = null; // of the result that is shown
let stopQuestion = 0;
let found = null; // the last key that was looked up

async function get(path) {
  const answer = await fetch(path, { signal: AbortSignal.timeout(ANSWER_MS) });
  const body = await answer.json();
  if (body.error) throw new Error(body.error);
  return body;
}

function element(name, text, className) {
  const made = document.createElement(name);
  if (text !== undefined) made.textContent = text;
  if (className) made.className = className;
  return made;
}

// Keeps the browser from breaking a line at the hyphen in a name.
function sentence(text) {
  const made = element('span');
  made.append(...text.split(/(\S+-\S+)/).map((part, index) => (index % 2 ? element('span', part, 'word') : part)));
  return made;
}

// The date appears unless it is today's.
function timeOf(ms) {
  const date = new Date(ms);
  const day = date.toDateString() === new Date().toDateString() ? '' : `${date.toLocaleDateString([], { month: 'short', day: 'numeric' })} `;
  return element('time', day + date.toLocaleTimeString());
}

// ---- colours: a hue for each zone, a lightness for each member in it ----

const HUES = [212, 32, 168, 318, 56, 262]; // people who do not see red or green tell the first four apart

function zoneColour(zone, shade = 0) {
  const index = Math.max(0, seen.zones.indexOf(zone));
  return `hsl(${HUES[index % HUES.length] + 12 * Math.floor(index / HUES.length)} 62% ${44 + 9 * (shade % 3)}%)`;
}

function spot(zone) {
  const made = element('span', undefined, 'spot');
  made.style.background = zoneColour(zone);
  return made;
}

// ---- the ring ----

function circleDraw() {
  const canvas = $('circle');
  const pen = canvas.getContext('2d');
  const middle = canvas.width / 2;
  const radius = middle * 0.86;
  const text = getComputedStyle(document.body).color;
  pen.clearRect(0, 0, canvas.width, canvas.height);
  const circle = seen.circle;
  if (!circle) return;
  const zoneOf = new Map(seen.ringMembers.map(member => [member.name, member.zone]));
  const shade = new Map();
  const ranks = new Map();
  for (const name of circle.members) {
    const zone = zoneOf.get(name);
    ranks.set(zone, (ranks.get(zone) ?? -1) + 1);
    shade.set(name, ranks.get(zone));
  }
  const owners = found ? new Set(found.owners.map(owner => owner.name)) : null;
  const angle = part => (part / circle.parts.length) * 2 * Math.PI - Math.PI / 2;
  pen.lineWidth = middle * 0.17;
  for (let from = 0, to; from < circle.parts.length; from = to) {
    to = from + 1;
    while (to < circle.parts.length && circle.parts[to] === circle.parts[from]) to++;
    const name = circle.members[circle.parts[from]];
    pen.globalAlpha = owners && !owners.has(name) ? 0.2 : 1;
    pen.strokeStyle = name === undefined ? 'gray' : zoneColour(zoneOf.get(name), shade.get(name));
    pen.beginPath();
    pen.arc(middle, middle, radius, angle(from), angle(to) + 0.002);
    pen.stroke();
  }
  pen.globalAlpha = 1;
  pen.fillStyle = pen.strokeStyle = text;
  pen.textAlign = 'center';
  pen.font = `600 ${middle * 0.16}px system-ui, sans-serif`;
  pen.fillText(`${circle.members.length}`, middle, middle);
  pen.font = `${middle * 0.075}px system-ui, sans-serif`;
  pen.fillText(circle.members.length === 1 ? 'member owns keys' : 'members own keys', middle, middle * 1.13);
  if (found) {
    const at = angle((parseInt(found.hash.slice(0, 8), 16) / 2 ** 32) * circle.parts.length);
    pen.lineWidth = middle * 0.02;
    pen.beginPath();
    pen.moveTo(middle + Math.cos(at) * radius * 0.8, middle + Math.sin(at) * radius * 0.8);
    pen.lineTo(middle + Math.cos(at) * middle * 0.995, middle + Math.sin(at) * middle * 0.995);
    pen.stroke();
  }
}

async function lookUp() {
  const key = $('key').value;
  const list = $('owners');
  if (key === '') {
    found = null;
    list.replaceChildren();
    circleDraw();
    return;
  }
  try {
    const answer = await get(`/api/lookup?key=${encodeURIComponent(key)}&count=${seen.owners}`);
    if ($('key').value !== key) return; // a later key is on its way
    found = answer;
    list.replaceChildren(...answer.owners.map((owner, rank) => {
      const line = element('div');
      line.append(spot(owner.zone), `${rank + 1}. ${owner.name} `,
        element('span', `${owner.address} ${owner.zone}${owner.not_serving ? ', not serving' : owner.up ? '' : ', down'}${owner.unreachable ? ', unreachable' : ''}${owner.name === answer.primary ? ', primary' : ''}`, 'owner'));
      return line;
    }));
    if (answer.owners.length === 0) list.textContent = 'The ring is empty, so this key has no owner.';
  } catch (error) {
    list.textContent = error.message;
  }
  circleDraw();
}

function zonesDraw() {
  const shares = new Map();
  for (const owner of seen.ringMembers) shares.set(owner.zone, (shares.get(owner.zone) ?? 0) + owner.share);
  $('zones').replaceChildren(...seen.zones.filter(zone => shares.has(zone)).map(zone => {
    const line = element('li');
    line.append(spot(zone), `${zone === '' ? 'no zone' : zone}: ${percent(shares.get(zone))}`);
    return line;
  }));
}

function balanceDraw(ring) {
  $('placement').textContent = ring.primary_fullest
    ? `Placement: ${ring.partitions > 0 ? `${ring.partitions} partitions` : 'ring'}. Peers per member: ${ring.peers_mean.toFixed(1)} on average, `
      + `at most ${ring.peers_max}. Max primary load ${ring.primary_balance.toFixed(2)}x (${ring.primary_fullest}).` : '';
  const cause = ring.replica_cause ? `, due to ${ring.replica_cause}: ${ring.replica_note}` : '';
  $('balance').className = cause ? 'warn' : '';
  $('balance').textContent = ring.replicas > 1
    ? `Max replica load ${ring.replica_balance.toFixed(2)}x (${ring.replica_fullest}) with ${ring.replicas} replicas per key${cause}.` : '';
}

// ---- the state of the cluster ----

const plural = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

function conditionsDraw(conditions, alive, topology) {
  const activity = [topology?.catching_up > 0 && `${topology.catching_up} catching up`, topology?.change?.description];
  const isCritical = conditions.some(condition => condition.severity !== 'warning');
  $('state').className = isCritical ? 'bad' : conditions.length > 0 ? 'warn' : 'good';
  $('state').textContent = conditions.length > 0
    ? `${isCritical ? 'Critical' : 'Warning'}: ${plural(conditions.length, 'active condition')}`
    : [`Healthy: ${plural(alive, 'member')} alive`, ...activity].filter(Boolean).join('; ');
  $('findings').replaceChildren(...conditions.map(condition => {
    const line = element('li', undefined, condition.severity === 'warning' ? 'warn' : 'bad');
    line.append(element('strong', `${condition.name} (${condition.severity})`), ' ',
      element('span', condition.cause, 'cause'), element('span', `Remedy: ${condition.remedy}`, 'remedy'));
    return line;
  }));
}

function ageText(sinceMs) {
  const seconds = Math.max(0, (Date.now() - sinceMs) / 1000);
  const [length, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min']].find(([least]) => seconds >= least) ?? [1, 's'];
  return `${Math.floor(seconds / length)} ${unit} ago`;
}

function keptText(untilMs) {
  if (untilMs === undefined) return '';
  return untilMs > Date.now() ? `. It keeps its keys until at least ${timeOf(untilMs).textContent}.`
    : '. It keeps its keys until it returns or can be removed safely.';
}

// Dead members come first, because they are the ones that need attention.
function formerDraw(former) {
  const rows = [...former].sort((a, b) => (b.status === 'DEAD') - (a.status === 'DEAD') || b.since_ms - a.since_ms);
  $('gone').hidden = rows.length === 0 || seen.topology !== null; // the member table has them
  $('former').replaceChildren(...rows.slice(0, FORMER_SHOWN).map(member => {
    const row = element('tr');
    row.append(element('td', member.name), element('td', member.status, member.status === 'DEAD' ? 'bad' : ''),
      element('td', member.zone, 'wide'), element('td', member.address, 'wide'),
      element('td', `${new Date(member.since_ms).toLocaleString()} (${ageText(member.since_ms)})`),
      element('td', (member.reason || 'unknown') + keptText(member.keeps_keys_until_ms)));
    return row;
  }));
  $('former-more').textContent = rows.length > FORMER_SHOWN
    ? `${rows.length - FORMER_SHOWN} more not shown; run 'henge members --all'.` : '';
}

function pairsDraw(list, pairs) {
  list.replaceChildren(...pairs.map(([name, value, className]) => {
    const pair = element('div');
    pair.append(element('dt', name), element('dd', value, className));
    return pair;
  }));
}

function infoDraw(info) {
  $('title').textContent = info.label ? `${info.label} · ${info.name}` : info.name;
  document.title = `${info.name} · henge`;
  const counts = [['alive', info.members_alive], ['suspect', info.members_suspect], ['dead', info.members_down ?? info.members_dead],
    ['left', info.members_left], ['ring', info.ring_fingerprint.slice(0, 8)], ['version', info.henge_version]];
  if (info.transfers_members > 0) {
    counts.push(info.transfers_members_incomplete === 0 ? ['transfers', 'complete', 'good']
      : ['transfers', `${info.transfers_progress_percent}%, waiting for ${info.transfers_waiting_for}`, info.transfers_is_blocked ? 'bad' : 'warn']);
  }
  pairsDraw($('counts'), counts);
  topologyDraw(info.topology, info.conditions ?? []);
  $('agreement-note').hidden = !info.topology?.change && !info.topology?.catching_up;
  if (found && found.epoch !== undefined && found.epoch !== info.topology_epoch) lookUp();
}

// ---- the managed topology ----

function changeDraw(change) {
  $('change').hidden = !change;
  if (!change) return;
  $('change-title').textContent = change.description || `Change of epoch ${change.epoch}`;
  $('change-bar').value = change.progress;
  $('change-text').textContent = [`${Math.floor(100 * change.progress + 1e-9)}% done`, change.transfer,
    `waiting for ${plural(change.waiting_for, 'member')}`].filter(Boolean).join(', ');
}

function topologyDraw(topology, conditions) {
  $('managed').hidden = !topology;
  seen.owners = topology?.replicas || OWNERS;
  if (!topology) return;
  const { down, store } = topology;
  $('stop').hidden = $('past').hidden = !topology.is_managed;
  pairsDraw($('topology'), [['epoch', topology.is_managed ? topology.epoch : 'not initialized'],
    ['members', topology.members_count], ['down', down, down > 0 ? 'bad' : ''],
    ...(topology.unrecorded > 0 ? [['unrecorded failures', topology.unrecorded, 'bad']] : []),
    ['catching up', topology.catching_up, topology.catching_up > 0 ? 'warn' : ''],
    ['topology store', store, store === 'ok' ? 'good' : store === 'unknown' || store === 'unreachable' ? 'warn' : 'bad'],
    ['coordinator', topology.coordinator || 'none']]);
  changeDraw(topology.change);
  const isRemedy = conditions.some(condition => condition.remedy === topology.advice); // shown above
  $('topology-notes').textContent = [topology.is_held && 'Held: no member is taken out automatically.',
    topology.queued > 0 && `${plural(topology.queued, 'change')} queued.`,
    topology.advice && !isRemedy && `Next step: ${topology.advice}.`].filter(Boolean).join(' ');
}

function epochsDraw(history) {
  $('epochs').replaceChildren(...history.filter(entry => entry.summary !== 'checkpoint').reverse().map(entry => {
    const line = element('li');
    line.append(timeOf(entry.time_ms), sentence(entry.description ?? entry.summary),
      element('span', `epoch ${entry.epoch}`, 'epoch'));
    line.title = `Proposed by ${entry.proposer}`;
    return line;
  }));
}

// The roster of a settled topology changes only with the epoch. It also shows the shares, which are read
// separately and may be of an older epoch, so it is drawn again when they change.
async function rosterRefresh(summary) {
  const last = seen.topology;
  const isCurrent = summary?.is_settled && last?.is_settled && last.epoch === summary.epoch && seen.rosterRing === seen.ring;
  if (!summary?.is_managed || isCurrent) return;
  const topology = await get('/api/topology');
  if (topology.epoch !== last?.epoch) epochsDraw((await get('/api/topology/history')).history);
  stopZonesDraw(topology.members);
  if (stopEpoch !== null && topology.epoch > stopEpoch) stopResultClear('The topology has changed since the last check.');
  seen.topology = topology;
  seen.rosterRing = seen.ring;
  if (!last) $('managed').before($('all'));
  formerDraw(seen.former);
  membersDraw();
}

// ---- what if these members stop ----

function stopZonesDraw(members) {
  const zones = [...new Set(members.map(member => member.zone).filter(zone => zone !== ''))].sort(texts.compare);
  const select = $('stop-zone');
  if (select.length > 0 && zones.join('\n') === [...select.options].slice(1).map(option => option.value).join('\n')) return;
  const chosen = select.value;
  select.replaceChildren(new Option('No zone', ''), ...zones.map(zone => new Option(`Zone ${zone}`, zone, false, zone === chosen)));
}

// An answer must never appear next to a different question, so this also discards one in flight.
function stopResultClear(note, className = 'faint') {
  stopQuestion++;
  stopEpoch = null;
  $('stop-result').replaceChildren(...(note ? [element('p', note, className)] : []));
}

function stopResultDraw(result) {
  const verdict = element('p', undefined, result.is_safe ? 'good' : 'bad');
  verdict.append(element('strong', result.is_safe ? 'Safe: ' : 'Not safe: '),
    `${result.is_safe ? 'every key keeps a quorum and can fail over' : result.reason}.`);
  const listed = (items, count) => items.join(', ') + (count > items.length ? ` and ${count - items.length} more` : '');
  const impaired = result.impaired.slice(0, IMPAIRED_SHOWN).map(member => `${member.name} (${member.problem})`);
  const ranges = result.ranges.slice(0, 3).map(range => `${range.after.slice(0, 8)}–${range.until.slice(0, 8)} (${range.owners.join(', ')})`);
  const details = [`Stopping ${plural(result.stopping.length, 'member')} moves the primaries of ${percent(result.failing_over)} of the keys. `
    + `Checked at ${new Date().toLocaleTimeString()}, in epoch ${result.epoch}.`,
  impaired.length > 0 && `Already impaired: ${listed(impaired, result.impaired.length)}.`,
  ranges.length > 0 && `Key hashes without a quorum: ${listed(ranges, result.ranges_count)}.`];
  $('stop-result').replaceChildren(verdict, ...details.filter(Boolean).map(text => element('p', text, 'faint')));
  stopEpoch = result.epoch;
}

// Each check contacts every member, so it runs only on request.
async function stopCheck(event) {
  event.preventDefault();
  stopResultClear('Asking the members…');
  const question = stopQuestion;
  const members = $('stop-members').value.split(/[\s,]+/).filter(name => name !== '').join(',');
  const path = `/api/topology/ok-to-stop?members=${encodeURIComponent(members)}&zones=${encodeURIComponent($('stop-zone').value)}`;
  const end = Date.now() + 2 * ANSWER_MS;
  try {
    let result = await get(path);
    while (result.is_pending && question === stopQuestion) {
      if (Date.now() > end) throw new Error('this node could not ask the members');
      await new Promise(resolve => { setTimeout(resolve, ROLL_CALL_POLL_MS); });
      result = await get(`${path}&ticket=${result.ticket}`);
    }
    if (question === stopQuestion) stopResultDraw(result);
  } catch (error) {
    if (question === stopQuestion) stopResultClear(`Cannot check: ${error.message}.`, 'bad');
  }
}

// ---- charts ----

function shape(name, attributes, text) {
  const made = document.createElementNS($('agreement').namespaceURI, name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  if (text !== undefined) made.textContent = text;
  return made;
}

// The time axis ends at the last sample, so the browser's clock does not matter.
function timeSpan(first, last) {
  return [last - 60 * ([4, 20].find(minutes => last - first < 60 * minutes) ?? 60), last];
}

function timeAxis(x, start, end, bottom, width) {
  const step = (end - start) / (width < 340 ? 2 : 4);
  const parts = [];
  for (let time = Math.ceil(start / step) * step; time <= end; time += step) {
    const label = new Date(1000 * time).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
    parts.push(shape('line', { x1: x(time), x2: x(time), y1: bottom, y2: bottom + 4 }),
      shape('text', { x: x(time), y: bottom + 17, 'text-anchor': 'middle' }, label));
  }
  return parts;
}

function agreementDraw() {
  const samples = seen.history?.samples ?? [];
  if (samples.length === 0) return;
  const period = seen.history.period_ms / 1000;
  const [start, end] = timeSpan(samples[0][0], samples.at(-1)[0]);
  const { width, height } = $('agreement').getBoundingClientRect();
  const [left, right, top, bottom] = [58, width - 24, 8, height - 38];
  const x = time => left + ((right - left) * (Math.max(time, start) - start)) / (end - start);
  const y = permille => bottom - ((bottom - top) * permille) / 1000;
  const parts = samples.filter(([time]) => time > start).map(([time, agreement, , suspect, dead]) => {
    const from = x(time - period - 1); // samples are slightly more than a period apart
    const tall = Math.max(3, bottom - y(agreement)); // 0% must not look like missing data
    const state = agreement < 1000 ? 'bad' : suspect + dead > 0 ? 'warn' : 'good';
    return shape('rect', { x: from, y: bottom - tall, width: x(time) - from, height: tall, class: state });
  });
  for (const permille of [0, 500, 1000]) {
    parts.push(shape('line', { x1: left - 4, x2: right, y1: y(permille), y2: y(permille) }),
      shape('text', { x: left - 7, y: y(permille) + 4, 'text-anchor': 'end' }, `${permille / 10}%`));
  }
  parts.push(...timeAxis(x, start, end, bottom, width), shape('line', { x1: left, x2: left, y1: top, y2: bottom }),
    shape('text', { transform: `translate(11 ${y(500)}) rotate(-90)`, 'text-anchor': 'middle' }, 'Peers in sync'),
    shape('text', { x: (left + right) / 2, y: height - 4, 'text-anchor': 'middle' }, 'Local time'));
  $('agreement').replaceChildren(...parts);
  $('agreement-title').textContent = `Agreement over the last ${(end - start) / 60} minutes`;
}

// ---- events ----

const EVENT_WORDS = {
  'member-joined': 'joined', 'member-updated': 'changed its metadata, weight or address', 'member-suspected': 'is suspected',
  'member-recovered': 'recovered', 'member-left': 'left', 'member-failed': 'was declared dead',
  'member-evicted': 'was evicted', 'member-removed': 'was removed', 'topology-changed': 'Ring changed',
};

// Under a managed topology, joining and leaving refer to the ring.
const MANAGED_EVENT_WORDS = { ...EVENT_WORDS, 'member-joined': 'came online', 'member-left': 'went offline' };

function eventText(event, isManaged) {
  if (event.event === 'partitioned') return event.is_partitioned ? 'Partition detected' : 'Partition healed';
  if (event.event === 'resync') return `${plural(event.lost, 'event')} lost`;
  if (event.event === 'member-updated' && event.reason) return `${event.name} ${event.reason}`;
  const words = (isManaged ? MANAGED_EVENT_WORDS : EVENT_WORDS)[event.event] ?? event.event.replaceAll('-', ' ');
  const reason = event.reason && event.event !== 'member-left' ? `: ${event.reason}` : '';
  return event.name ? `${event.name} ${words}${reason}` : words;
}

// Under a managed topology, the history explains epochs and rings, and members update their metadata
// with every report to the coordinator.
const isRoutine = event => event.event === 'epoch-changed' || event.event === 'topology-changed'
  || (event.event === 'member-updated' && !event.reason);

// Routine events soon push the others out of the latest hundred, so the page keeps what it has seen.
async function eventsRefresh(isManaged) {
  const { events } = await get(`/api/events?count=${isManaged && !seen.events ? EVENTS_KEPT : EVENTS_SHOWN}`);
  const earlier = (seen.events ?? []).filter(event => event.number < events[0]?.number && event.time_ms <= events[0].time_ms);
  seen.events = [...earlier, ...events].filter(event => !isManaged || !isRoutine(event)).slice(-EVENTS_SHOWN);
  $('events').replaceChildren(...seen.events.map(event => {
    const line = element('li');
    line.append(timeOf(event.time_ms), sentence(eventText(event, isManaged)));
    return line;
  }).reverse());
}

// ---- the loop ----

async function listsRefresh(info) {
  const version = `${info.ring_fingerprint} ${info.topology?.epoch}`; // a failover leaves the ring as it is
  if (version !== seen.ring) {
    const [ring, circle] = await Promise.all([get('/api/ring'), get('/api/circle')]);
    seen.shares = new Map(ring.members.map(member => [member.name, member.primary_share ?? member.share]));
    seen.replicas = new Map(ring.members.map(member => [member.name, member.replica_share]));
    seen.loads = new Map(ring.members.map(member => [member.name, member]));
    seen.nextReplicas = ring.next_replica_shares && new Map(Object.entries(ring.next_replica_shares));
    seen.ringMembers = ring.members; // may include down members that are no longer listed
    seen.circle = circle;
    balanceDraw(ring);
    seen.ring = version;
    seen.view = -1;
    if (found) lookUp();
  }
  const isRestless = info.agreement_permille < 1000 || info.ring_pending;
  if (info.view_number !== seen.view || isRestless || Date.now() - seen.at > 5 * PERIOD_MS) {
    const reply = await get('/api/members');
    seen.members = reply.members;
    seen.zones = [...new Set([...seen.members, ...seen.ringMembers].map(member => member.zone))].sort();
    seen.view = info.view_number;
    seen.at = Date.now();
    seen.former = reply.former ?? [];
    formerDraw(seen.former);
    circleDraw();
    zonesDraw();
    membersDraw();
  }
}

async function refresh() {
  try {
    const info = await get('/api/info');
    infoDraw(info);
    conditionsDraw(info.conditions, info.members_alive, info.topology);
    await listsRefresh(info);
    await rosterRefresh(info.topology);
    await eventsRefresh(info.topology?.is_managed);
    seen.history = await get('/api/history');
    agreementDraw();
  } catch (error) {
    $('state').className = 'bad';
    $('state').textContent = `Cannot refresh, so the data below is stale: ${error.message}`;
    seen.view = -1;
  }
  setTimeout(refresh, document.hidden ? 5 * PERIOD_MS : PERIOD_MS);
}

$('key').oninput = lookUp;
$('ask').onsubmit = event => event.preventDefault();
$('stop').onsubmit = stopCheck;
$('stop').oninput = () => stopResultClear();
$('search').oninput = $('details').onchange = membersDraw;
$('more').onclick = () => { isAllShown = true; membersDraw(); };
matchMedia('(prefers-color-scheme: dark)').onchange = circleDraw;
window.onresize = () => { agreementDraw(); chartsDraw(); };
refresh();
loadRefresh();
