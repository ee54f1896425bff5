/* What can be done from the page, who may do it, and which state it depends on. */
import { ask } from '/ui/api.js';
import { el } from '/ui/dom.js';
import { maintenance, primaryChange, reinitialization, rollingRestart, setting, storeBackup } from '/ui/results.js';
import { t, message, word } from '/ui/text.js';

const replicas = group => group.instances.filter(i => i.node !== group.primary);

/* The replicas as options of a list, each with what speaks against it. */
function replicaOptions(group, { nodes }) {
  return replicas(group).map(({ node: name, state, fitness }) => {
    const node = nodes.find(n => n.name === name), isOffline = node?.state !== 'online';
    const marks = [isOffline ? t('offline') : state !== 'running' && word(state, 'state:'), node?.maintenance && t('maintenance'),
      state === 'running' && fitness?.fit === false && t('unfit')].filter(Boolean);
    return { value: name, text: marks.length ? `${name} (${marks.join(', ')})` : name, disabled: isOffline };
  });
}

const chooseTarget = (group, status) => ['target', [{ value: '', text: t('best') }, ...replicaOptions(group, status)], 'to'];

/* A sentence for each group in which the action may stop the last replica that commits need. */
function commitWaits(...groups) {
  return groups.filter(g => g.durability === 'sync' && g.on_standby_loss === 'block' && g.instances.length > 1 && g.confirming_replicas?.length < 2)
    .map(g => t('commitsWait', { group: g.name }));
}

function shutdownNotes({ name, shutdown: { refusal, outage } = {} }, { groups }) {
  const notes = [refusal && t('shutdownRefusal', { why: message(refusal) }), outage && t('shutdownOutage', { why: message(outage) })];
  return [...notes.filter(Boolean), ...commitWaits(...groups.filter(g => g.instances.some(i => i.node === name)))];
}

/* of: the kind of its subject. route: as GET /v1/routes lists it, which says who may. more: further sentences for the dialog.
 * choose: [label, options, member of the body]. force: the label of a checkbox that sends "force". result: see results.js.
 * isUnconditional: it means the same in any state. */
export const actions = {
  switchover: {
    of: 'group', route: '/v1/groups/{group}/switchover', is: g => !g.paused && replicas(g).length > 0, title: 'doSwitchover', text: 'doSwitchoverText',
    more: g => commitWaits(g), choose: chooseTarget, force: 'forceSwitchover', result: primaryChange,
  },
  failover: {
    of: 'group', route: '/v1/groups/{group}/failover', is: g => !g.paused && replicas(g).length > 0, title: 'doFailover', text: 'doFailoverText', isGrave: true,
    more: g => [t(g.durability === 'sync' ? 'failoverSync' : 'failoverAsync'), ...commitWaits(g)], choose: chooseTarget, result: primaryChange,
  },
  restart: {
    of: 'group', route: '/v1/groups/{group}/restart', is: g => !g.paused, title: 'doRestart', text: 'doRestartText',
    more: g => commitWaits(g), force: 'forceRestart', result: rollingRestart,
  },
  reinit: {
    of: 'group', route: '/v1/groups/{group}/reinit', is: g => replicas(g).length > 0, title: 'doReinit', text: 'doReinitText', isGrave: true,
    more: g => commitWaits(g), choose: (g, status) => ['instance', replicaOptions(g, status), 'node'], result: reinitialization,
  },
  pause: {
    of: 'group', route: '/v1/groups/{group}/pause', is: g => !g.paused, title: 'doPause', text: 'doPauseText', isGrave: true, isUnconditional: true,
    result: setting(g => g.paused, 'pauseDone'),
  },
  resume: {
    of: 'group', route: '/v1/groups/{group}/resume', is: g => g.paused, title: 'doResume', text: 'doResumeText', isUnconditional: true,
    result: setting(g => !g.paused, 'resumeDone'),
  },
  maintain: {
    of: 'node', route: '/v1/nodes/{node}/maintenance', is: n => !n.maintenance, title: 'doMaintain', text: 'doMaintainText', more: shutdownNotes,
    force: 'forceMaintain', body: n => ({ on: true, accept_outage: Boolean(n.shutdown?.outage) }), result: maintenance,
  },
  return: {
    of: 'node', route: '/v1/nodes/{node}/maintenance', is: n => n.maintenance, title: 'doReturn', text: 'doReturnText', isUnconditional: true,
    body: () => ({ on: false }), result: setting(n => !n.maintenance, 'maintenanceEnded'),
  },
  ack: {
    of: 'alert', route: '/v1/alerts/ack', title: 'doAck', text: 'doAckText', isUnconditional: true, body: a => ({ id: a.id }),
    result: setting(a => !a || a.acked_by, 'done'),
  },
  backup: { of: 'store', route: '/v1/store/backup', title: 'doBackup', text: 'doBackupText', isUnconditional: true, result: storeBackup },
};

/* The subject of that kind and name in the status; undefined if it is gone. */
export function find(status, of, name) {
  if (of === 'alert') return (status.alerts || []).find(a => String(a.id) === name);
  return of === 'store' ? status : status[`${of}s`].find(one => one.name === name);
}

/* Its present state. Only /v1/nodes says whether a node may go down. */
export const readSubject = async ({ of }, name) => find(await ask(of === 'node' ? '/v1/nodes' : '/v1/status'), of, name);

/* The request's precondition, as in shell/client/expect.c; undefined if it needs none. */
export function expectation({ of, isUnconditional }, name, status) {
  if (isUnconditional) return undefined;
  const byName = (list, pick) => Object.fromEntries(list.map(one => [one.name, pick(one)]));
  const isSubject = node => of === 'node' && node.name === name;
  return {
    groups: byName(status.groups.filter(g => of === 'node' || g.name === name), ({ primary, epoch, paused, durability }) => ({ primary, epoch, paused, durability })),
    nodes: byName(status.nodes, n => isSubject(n) ? { state: n.state } : { state: n.state, maintenance: n.maintenance }),
  };
}

const roles = ['nobody', 'node', 'read', 'operate', 'admin'];

function mayDo(me, route) {
  const rule = me.routes.find(r => r.method === 'POST' && r.path === route);
  return rule !== undefined && roles.indexOf(me.role) >= roles.indexOf(rule.role);
}

/* A menu of what `me` may do with a group or a node; null when there is nothing. */
export function menu(me, of, subject) {
  if (of === 'group' && ['halting', 'stopped', 'removing', 'restoring', 'upgrading'].includes(subject.state)) return null; /* all would be refused */
  const items = Object.entries(actions).filter(([, a]) => a.of === of && a.is(subject) && mayDo(me, a.route));
  return items.length === 0 ? null : el('details', { class: 'menu', 'data-key': `menu ${subject.name}` },
    el('summary', { 'aria-label': t('actionsOn', { name: subject.name }) }, of === 'group' ? t('actions') : '⋯'),
    el('div', {}, items.map(([key, { title, isGrave }]) =>
      el('button', { type: 'button', class: isGrave ? 'grave' : '', 'data-action': key, 'data-subject': subject.name }, `${t(title)} …`))));
}

/* For an action on the store or an alert; null, too. */
export function button(me, key, subject = '') {
  const { route, title } = actions[key];
  return mayDo(me, route) ? el('button', { type: 'button', class: 'small', 'data-action': key, 'data-subject': subject }, `${t(title)} …`) : null;
}
