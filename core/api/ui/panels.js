/* The parts of the page that are lists and numbers. Each takes what the API said and returns an element. */
import { button, menu } from '/ui/actions.js';
import { el, icon } from '/ui/dom.js';
import { t, word, age, alertTitle, bytes, message, time } from '/ui/text.js';
import { certificates, healthOf, isVoter, levelOf } from '/ui/verdict.js';

const tile = (name, value, more, action) => el('div', { class: 'tile', 'data-key': name },
  el('h2', {}, t(name), action), el('p', { class: 'value' }, value), el('p', { class: 'more' }, more));

function quorumTile({ nodes, quorum }) {
  const voters = nodes.filter(isVoter), online = voters.filter(n => n.state === 'online').length;
  const dots = voters.map(n => el('i', { class: `dot ${n.state} ${n.role}`, title: `${n.name}: ${word(n.state)}` }));
  return tile('quorum', [el('span', { class: quorum ? '' : 'bad' }, t(quorum ? 'has' : 'hasNot')), el('span', { class: 'dots', 'aria-hidden': 'true' }, dots)],
    t('quorumText', { online, voters: voters.length, needed: Math.floor(voters.length / 2) + 1 }));
}

function addressTiles(vips) {
  return vips.map(v => {
    const held = v.holder ? t('heldBy', { node: v.holder }) : t('heldByNone'), isDown = healthOf(v) === 'down';
    const one = tile(v.owner.startsWith('replica:') ? 'readAddress' : 'address', el('span', { class: `number ${v.holder && !isDown ? '' : 'bad'}` }, v.address),
      v.holder && isDown ? `${held} · ${t('state:unreachable')}` : held);
    one.dataset.key = v.address;
    return one;
  });
}

const freeShare = disk => disk.free_bytes / disk.total_bytes;
const instancesOf = groups => groups.flatMap(g => g.instances.map(i => ({ ...i, group: g.name })));
const disksOf = groups => instancesOf(groups).flatMap(i => (i.disks || []).map(d => ({ ...d, group: i.group, node: i.node })));
const spaceText = disk => t('diskSpace', { free: bytes(disk.free_bytes), total: bytes(disk.total_bytes) });
const isLow = (disk, { health }) => Boolean(health?.reasons.some(r => r.code === 'disk_low' && r.group === disk.group && r.node === disk.node &&
  r.text.includes(` ${disk.path} on `)));

/* Of the group whose backups end first. */
function groupBackupTile(groups, now_ms) {
  const endOf = g => g.backup?.ranges.at(-1)?.to ?? 0, last = groups.reduce((a, b) => endOf(b) < endOf(a) ? b : a);
  return tile('groupBackup', endOf(last) ? t('ago', { age: age(Math.max(0, now_ms - endOf(last))) }) : t('never'),
    t(endOf(last) ? 'groupBackupTo' : 'groupBackupNone', { group: last.name }));
}

function databaseTiles(status, now_ms) {
  const { groups } = status, serving = groups.filter(g => healthOf(g) !== 'down').length, disks = disksOf(groups);
  if (groups.length === 0) return null;
  const fullest = [...disks].sort((a, b) => isLow(b, status) - isLow(a, status) || freeShare(a) - freeShare(b))[0];
  const instances = instancesOf(groups), running = instances.filter(i => i.state === 'running').length;
  return [
    tile('databases', el('span', { class: serving < groups.length ? 'bad' : '' }, t('databasesServing', { serving, all: groups.length })),
      t('databasesRunning', { running, all: instances.length })),
    fullest ? tile('fullestDisk', el('span', { class: isLow(fullest, status) ? 'bad' : '' }, spaceText(fullest)), t('diskOf', fullest)) : null,
    groupBackupTile(groups, now_ms),
  ];
}

/* Every disk of a group's running servers; null if none is known. */
export function diskList(group, status) {
  const row = d => el('li', { 'data-key': `${d.node} ${d.path}`, class: isLow(d, status) ? 'low' : '' }, el('b', {}, d.node), el('code', {}, d.path),
    el('div', { class: 'track' }, el('div', { style: { width: `${100 * (1 - freeShare(d))}%` } })), el('span', {}, spaceText(d)));
  const disks = disksOf([group]);
  return disks.length === 0 ? null : el('section', { class: 'disks' }, el('h3', {}, t('disks')), el('ul', {}, disks.map(row)));
}

function storeTiles(store, me) {
  const last = store.last_backup, room = store.nodes.find(n => n.node === store.leader);
  const shipped = store.repository?.last.backup, isShipped = shipped?.result === 'ok' && shipped.started_at > (store.last_good_ms || 0);
  const rhythm = store.backup_every_s ? t('backupEvery', { age: age(store.backup_every_s * 1000) }) : t('backupByHand');
  return [
    tile('store', store.bytes ? bytes(store.bytes) : '?', room ? t('storeRoom', { n: room.free_percent }) : ''),
    isShipped ? tile('backup', t('ago', { age: age(store.now_ms - shipped.started_at) }), t('backupShipped'), button(me, 'backup')) :
    tile('backup', store.last_good_ms ? t('ago', { age: age(store.now_ms - store.last_good_ms) }) : t('never'),
      last && last.result === 'ok' ? t('backupBytes', { size: bytes(last.bytes), node: last.node }) : rhythm, button(me, 'backup')),
  ];
}

function certLeft(cert, now_ms) {
  if (cert.until_ms >= Date.UTC(9999)) return t('certUndated');
  return cert.until_ms > now_ms ? t('certLeft', { age: age(cert.until_ms - now_ms) }) : t('certOver');
}

function certTile(certs, { nodes, groups }, now_ms) {
  const served = instancesOf(groups).filter(i => i.certificate_expires_ms).map(i => ({ name: `${i.group}/${i.node}`, until_ms: i.certificate_expires_ms }));
  const first = [...certificates(certs, nodes), ...served].sort((a, b) => a.until_ms - b.until_ms)[0];
  return first ? tile('certificates', certLeft(first, now_ms), first.until_ms < Date.UTC(9999) ? t('certFirst', first) : '') : tile('certificates', '–', t('certOff'));
}

export function tiles({ status, store, certs, me }) {
  const lease = status.quorum ? t('leaseHeld', { n: status.generation }) : t('leaseNot');
  return el('section', { class: 'tiles' }, quorumTile(status), tile('controller', status.leader || '–', lease), addressTiles(status.vips),
    databaseTiles(status, Date.now()), store ? storeTiles(store, me) : null, certs && store ? certTile(certs, status, store.now_ms) : null);
}

function nodeRow(node, { status, store, certs, me }) {
  const disk = store && store.nodes.find(n => n.node === node.name);
  const cert = store && certs && certificates(certs, status.nodes).find(c => c.name === node.name);
  const state = node.maintenance ? 'maintenance' : node.state;
  const level = state === 'offline' ? 'critical' : node.maintenance ? 'info' : levelOf(healthOf(node));
  const isStoreShown = node.state === 'online' && node.store_state && node.store_state !== 'ok';
  const cell = (name, ...content) => el('td', { 'data-name': t(name) }, content);
  return el('tr', { 'data-key': node.name },
    el('th', { scope: 'row' }, node.name, node.name === status.leader ? el('span', { class: 'badge' }, t('controls')) : null),
    cell('state', icon(level, word(healthOf(node), 'health:')), ' ', word(state),
      isStoreShown ? ` · ${t('storeState', { state: word(node.store_state, 'store:') })}` : null),
    cell('role', word(node.role)), cell('at', el('code', {}, node.address)),
    cell('disk', disk && disk.free_mb ? `${bytes(disk.free_mb * 1048576)} · ${disk.free_percent} %` : '–'),
    cell('until', cert ? certLeft(cert, store.now_ms) : '–'),
    el('td', { class: 'do' }, menu(me, 'node', node)));
}

export function nodeTable(data) {
  const heads = ['node', 'state', 'role', 'at', 'disk', 'until'];
  return el('section', { class: 'card nodes' }, el('h2', {}, t('nodes')), el('table', {},
    el('thead', {}, el('tr', {}, heads.map(h => el('th', { scope: 'col' }, t(h))), el('td', {}))), el('tbody', {}, data.status.nodes.map(n => nodeRow(n, data)))));
}

/* The firing alerts; null when there are none. */
export function alertList({ status, me }) {
  const row = a => el('li', { 'data-key': a.id }, icon(a.severity, word(a.severity)),
    el('span', {}, alertTitle(a.rule), el('b', {}, a.rule), ` ${a.labels}`, a.text ? el('span', { class: 'cause' }, message(a.text)) : null),
    el('span', { class: 'faint' }, t('since', { time: time(a.started_ms) })),
    a.acked_by ? el('span', { class: 'faint acked' }, t('ackedBy', { who: a.acked_by })) : status.seen_by ? null : button(me, 'ack', a.id));
  return !status.alerts || status.alerts.length === 0 ? null
    : el('section', { class: 'card alerts', 'data-key': 'alerts' }, el('h2', {}, t('alerts')), el('ul', {}, status.alerts.map(row)));
}

/* Newest first; those after `seen` are new to the reader. The tooltip has the text as it is in the logs. */
export function eventList(events, seen) {
  const row = e => el('li', { 'data-key': e.id, class: e.id > seen ? 'fresh' : '' }, icon(e.severity, word(e.severity)),
    el('time', { datetime: e.at }, time(e.at)), el('span', { title: e.text }, e.group ? el('b', {}, `${e.group} `) : null, message(e.text, e)));
  return el('section', { class: 'card events' }, el('h2', {}, t('events')), events.length === 0 ? el('p', { class: 'faint' }, t('eventsNone'))
    : el('ol', { tabindex: 0, 'aria-label': t('events') }, events.map(row)));
}
