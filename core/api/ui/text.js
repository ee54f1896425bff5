/* What the page says, in both languages. The cluster's own reasons and events are translated by translate.js. */
import { alertTitles } from '/ui/chinese.js';
import { toChinese } from '/ui/translate.js';

const texts = {
  /* signing in */
  signIn: ['Sign in', '登录'],
  signInText: [
    'Sign in with an API token, or install an administrator certificate in your browser.',
    '请使用 API 令牌登录，或在浏览器中安装管理员证书。',
  ],
  token: ['API token', 'API 令牌'],
  tokenHint: ['To create one, run as root on any node:', '如需创建令牌，请在任一节点上以 root 运行：'],
  tokenRoles: ['Add --role operate to allow routine actions, or --role admin to allow all actions.', '加 --role operate 可执行日常操作，--role admin 可执行全部操作。'],
  signOut: ['Sign out', '退出'],
  signedIn: ['{name} ({role})', '{name}（{role}）'],
  read: ['read only', '只读'], operate: ['operator', '操作员'], admin: ['administrator', '管理员'],
  via: ['via {node}', '经由 {node}'],
  dark: ['Dark theme', '深色'], light: ['Light theme', '浅色'],
  /* the verdict */
  'health:ok': ['Healthy', '运行正常'],
  'health:degraded': ['Degraded', '已降级'],
  'health:down': ['Down', '服务中断'],
  'health:unknown': ['Health unknown', '健康状态未知'],
  loading: ['Loading …', '正在加载……'],
  lost: ['This node is not responding', '此节点无响应'],
  lostVip: ['The VIP is not responding', 'VIP 无响应'],
  tryNodes: ['The page is also served at {addresses}.', '也可以通过 {addresses} 打开本页。'],
  noStatus: ['This node cannot get the status from the leader', '此节点无法从 Leader 获取状态'],
  refused: ['This node rejected the API token', '此节点拒绝了 API 令牌'],
  noController: ['The cluster has no leader', '集群当前没有 Leader'],
  stale: ['Showing the state as of {time}. This page refreshes automatically.', '以下为 {time} 的状态，本页会自动刷新。'],
  ownView: ['Local view from {node}; information on other nodes may be stale. This page refreshes automatically.', '以下为 {node} 的本地视图，其他节点的信息可能已过时。本页会自动刷新。'],
  noPrimarySeen: ['Group {group}: no primary that {node} can reach is serving clients', '组 {group}：{node} 能连通的节点中，没有主库对外提供服务'],
  groupUnknown: ['Group {group}: {node} does not know its state until there is a leader', '组 {group}：选出 Leader 之前，{node} 无法得知其状态'],
  unknown: ['unknown', '未知'], needsLeader: ['until there is a leader', '需等待选出 Leader'], unread: ['Could not be read yet.', '暂时无法读取。'],
  summary: ['{nodes} · {groups} · {tolerance}', '{nodes} · {groups} · {tolerance}'],
  toleratesNone: ['cannot tolerate a host failure', '无法容忍主机故障'], toleratesOne: ['tolerates 1 host failure', '可容忍 1 台主机故障'],
  tolerates: ['tolerates {n} host failures', '可容忍 {n} 台主机故障'],
  moreReasons: ['… and {n} more', '……另有 {n} 项'],
  nodesOne: ['1 node', '1 个节点'],
  nodesCount: ['{n} nodes', '{n} 个节点'], groupsCount: ['{n} groups', '{n} 个组'], groupsOne: ['1 group', '1 个组'],
  groupsNone: ['no groups', '没有数据库组'],
  nodeLeaving: ['Node {node} is leaving the cluster', '节点 {node} 正在离开集群'],
  groupSaid: ['Group {group}: {text}', '组 {group}：{text}'],
  restartPending: ['Group {group} on {node}: a restart is required to apply new settings', '组 {group}（{node}）：新设置需重启后生效'],
  backupFailed: ['The last backup of the store failed: {text}', '内置存储的最近一次备份失败：{text}'],
  backupOld: ['The last successful backup of the store is {age} old', '内置存储最近一次成功备份已是 {age}前'],
  certEnds: ['The certificate of {name} expires in {age}', '{name} 的证书将在 {age}后到期'],
  certEnded: ['The certificate of {name} has expired', '{name} 的证书已过期'],
  /* alerts */
  alerts: ['Firing alerts', '触发中的告警'], since: ['since {time}', '自 {time}'], ackedBy: ['acknowledged by {who}', '已由 {who} 确认'],
  doAck: ['Acknowledge', '确认告警'],
  doAckText: ['Records that you are handling the alert {rule}.|It keeps firing until its cause is gone.', '记录你正在处理告警 {rule}。|在原因消除之前，该告警仍保持触发。'],
  /* tiles */
  quorum: ['Quorum', '多数派'], quorumText: ['{online} of {voters} online, {needed} needed', '投票节点在线 {online}/{voters}，至少需 {needed}'],
  has: ['yes', '满足'], hasNot: ['no', '不满足'],
  controller: ['Leader', 'Leader'], controls: ['leader', 'Leader'], leaseHeld: ['lease held · generation {n}', '持有租约 · generation {n}'],
  leaseNot: ['no lease', '未持有租约'],
  address: ['VIP', 'VIP'], readAddress: ['Read-only VIP', '只读 VIP'], heldBy: ['held by {node}', '由 {node} 持有'], heldByNone: ['not assigned', '未分配'],
  heldByUnknown: ['holder unknown', '持有者未知'],
  databases: ['Databases', '数据库'], databasesServing: ['{serving} of {all} serving', '{serving}/{all} 提供服务'],
  databasesRunning: ['{running} of {all} instances running', '{running}/{all} 个实例运行中'],
  fullestDisk: ['Fullest database disk', '最满的数据库磁盘'], diskSpace: ['{free} of {total} free', '剩余 {free}，共 {total}'],
  diskOf: ['{path} on {node}, group {group}', '{node} 的 {path}，组 {group}'], disks: ['Disks', '磁盘'],
  groupBackup: ['Database backup', '数据库备份'], groupBackupTo: ['{group} is restorable to then', '{group} 可恢复到该时刻'],
  groupBackupNone: ['{group} has no backup yet', '{group} 尚无备份'], groupBackupDoubt: ['a restore of {group} may fail', '{group} 的恢复可能失败'],
  groupBackupUnlisted: ['the backups of {group} have not been listed yet', '尚未列出 {group} 的备份'],
  'backups:none': ['No backups are set up', '未设置备份'], 'backups:stopped': ['Backups are stopped', '备份已停止'],
  store: ['Store', '内置存储'], storeRoom: ['{n} % of the disk free', '磁盘剩余 {n}%'],
  backup: ['Store backup', '内置存储备份'],
  never: ['none', '无'], ago: ['{age} ago', '{age}前'], backupBytes: ['{size} on {node}', '{size}，位于 {node}'],
  backupEvery: ['every {age}', '每 {age} 一次'], backupByHand: ['manual only', '仅手动'], backupShipped: ['in the repository', '位于备份仓库'],
  certificates: ['Certificates', '证书'], certFirst: ['{name} expires first', '{name} 最先到期'], certLeft: ['{age} left', '还有 {age}'],
  certOff: ['not encrypted', '未加密'], certUndated: ['no expiry', '永不过期'], certOver: ['expired', '已过期'],
  /* groups */
  durabilitySync: ['synchronous', '同步'], durabilityAsync: ['asynchronous', '异步'], epoch: ['epoch {n}', 'epoch {n}'], port: ['port {port}', '端口 {port}'],
  primary: ['primary', '主库'], replica: ['replica', '备库'], down: ['down', '停止'],
  behind: ['{size} behind', '落后 {size}'], upToDate: ['up to date', '已同步至最新'], lagUnknown: ['lag unknown', '延迟未知'],
  transactions: ['{n} transactions', '{n} 个事务'], transactionsOne: ['1 transaction', '1 个事务'],
  sync: ['sync', '同步'], async: ['async', '异步'],
  unfit: ['unfit', '不宜接管'], applyDelay: ['{seconds} s delay', '回放延迟 {seconds} 秒'],
  receivesNothing: ['not streaming', '未在复制'],
  topology: ['Replication topology', '复制拓扑'],
  changes: ['Failovers, switchovers, restarts', '故障切换、主备切换与重启'], changesNone: ['The primary has never changed.', '主库从未变更。'],
  failover: ['failover', '故障切换'], switchover: ['switchover', '主备切换'], restart: ['restart', '重启'], create: ['creation', '创建'],
  failed: ['failed', '失败'], running: ['running', '进行中'],
  steady: ['no operation in progress', '无进行中的操作'], new: ['new', '新建'], creating: ['creating', '创建'], restarting: ['restarting', '重启'], fencing: ['fencing', '隔离'],
  promoting: ['promoting', '提升'], checkpoint: ['checkpoint', '检查点'], stopping: ['stopping', '停止'],
  halting: ['shutting down', '正在关闭'], stopped: ['stopped', '已停止'], removing: ['removing', '正在移除'], restoring: ['restoring', '正在恢复'],
  stop: ['stop', '停止'], start: ['start', '启动'], restore: ['restore', '恢复'], upgrade: ['upgrade', '升级'], upgrading: ['upgrading', '正在升级'],
  backups: ['Backups', '备份'], noBackup: ['No backup yet', '尚无备份'], restorable: ['Restorable from {from} to {to}', '可恢复范围：{from} 至 {to}'],
  backupsUnlisted: ['The repository has not been read yet', '尚未读取备份仓库'],
  unrestorable: ['Backed up from {from} to {to}, but a restore may fail', '已备份 {from} 至 {to}，但恢复可能失败'],
  'job:backup': ['Base backup', '基础备份'], 'job:drill': ['Drill', '恢复演练'], 'job:restore': ['Restore', '恢复'], 'job:upgrade': ['Upgrade', '升级'],
  'job:point': ['Backup for restore point {point}', '恢复点 {point} 的备份'],
  'job:check': ['Upgrade check', '升级检查'], outageEstimate: ['estimated outage: about {time}', '预计中断：约 {time}'],
  'phase:waiting': ['waiting', '正在等待'], 'phase:shipping': ['shipping logs', '正在传送日志'], 'phase:checking': ['checking', '正在检查'],
  'phase:rehearsing': ['rehearsing', '正在演练'], 'phase:copying': ['copying', '正在复制'], 'phase:replaying': ['replaying', '正在重放'],
  'phase:upgrading': ['upgrading', '正在升级'], 'phase:analyzing': ['gathering statistics', '正在收集统计信息'],
  'job:ok': ['succeeded', '成功'], 'job:failed': ['failed', '失败'], 'job:cancelled': ['cancelled', '已取消'], 'job:skipped': ['skipped', '已跳过'],
  verifying: ['Verifying: {n}%', '正在校验：{n}%'],
  'verify:ok': ['Verified {age} ago', '{age}前校验通过'],
  'verify:failed': ['Verification failed {age} ago', '{age}前校验未通过'],
  'verify:incomplete': ['Verification incomplete {age} ago', '{age}前的校验不完整'],
  'verify:cancelled': ['Verification cancelled {age} ago', '{age}前校验已取消'],
  paused: ['paused', '已暂停'],
  /* states of instances */
  'state:running': ['running', '运行中'], 'state:starting': ['starting', '正在启动'], 'state:stopping': ['stopping', '正在停止'],
  'state:stopped': ['stopped', '已停止'],
  'state:absent': ['absent', '不存在'], 'state:unreachable': ['unreachable', '无法访问'], 'state:unknown': ['unknown', '状态未知'],
  'state:not receiving': ['not streaming', '未在复制'], 'state:rebuild': ['reinitializing', '正在重新初始化'],
  'state:not responding': ['not responding', '无响应'], 'state:not applying': ['not applying', '未在回放'], 'state:rewind': ['rewinding', '正在回退'],
  'state:suspended': ['suspended', '已冻结'],
  'state:create': ['initializing', '正在初始化'], 'state:start': ['starting', '正在启动'], 'state:stop': ['stopping', '正在停止'],
  'state:follow': ['connecting to its primary', '正在连接主库'],
  /* nodes */
  nodes: ['Nodes', '节点'], node: ['Node', '节点'], role: ['Role', '角色'], state: ['State', '状态'], at: ['Address', '地址'],
  disk: ["Store's disk free", '内置存储磁盘剩余'], until: ['Certificate', '证书'],
  voter: ['voter', '投票'], standby: ['non-voter', '非投票'], arbiter: ['arbiter', '仲裁'], online: ['online', '在线'], offline: ['offline', '离线'],
  maintenance: ['maintenance', '维护中'],
  storeState: ['store {state}', '内置存储{state}'], 'store:down': ['down', '已停止'], 'store:diverged': ['diverged', '已分叉'],
  'store:rolled_back': ['rolled back', '已回滚'], 'store:unknown': ['unknown', '状态未知'], 'store:starting': ['starting', '正在启动'],
  'store:unresponsive': ['not responding', '无响应'], 'store:no_leader': ['without a leader', '没有 Leader'], 'store:lagging': ['lagging', '落后'],
  'store:corrupt': ['corrupt', '逻辑损坏'],
  'store:damaged': ['damaged', '已损坏'], 'store:disputed': ['differs', '数据不一致'], 'store:disk_full': ['out of space', '磁盘已满'],
  'store:disk_error': ['cannot write', '无法写入磁盘'],
  /* events */
  events: ['Events', '事件'], eventsNone: ['No events yet.', '暂无事件。'],
  info: ['information', '信息'], warning: ['warning', '警告'], critical: ['critical', '严重'], ok: ['OK', '正常'],
  /* actions */
  actions: ['Actions', '操作'], actionsOn: ['Actions on {name}', '对 {name} 的操作'], cancel: ['Cancel', '取消'], close: ['Close', '关闭'],
  working: ['In progress …', '正在执行……'], done: ['Done.', '完成。'],
  unknownOutcome: [
    'The result is unknown. The request may still complete: check the events.',
    '结果未知，请求可能仍在执行，请查看事件。',
  ],
  notCancelled: ['Closing this dialog does not cancel the action. The page will show its result.', '关闭此对话框不会取消操作，结果将显示在页面上。'],
  outdated: ['The cluster has changed since this dialog opened. Close it and check the present state.', '此对话框打开后集群状态已变化，请关闭并查看当前状态。'],
  results: ['Your actions', '你的操作'],
  target: ['New primary', '新主库'], best: ['best candidate', '最合适的备库'], instance: ['On node', '所在节点'],
  primaryNow: ['The primary is now {primary}.', '主库现为 {primary}。'],
  primaryAfter: ['The primary is now {primary}, after {n} s.', '主库现为 {primary}，用时 {n} 秒。'],
  primaryStays: ['{primary} is still the primary. The events show why.', '{primary} 仍是主库，原因见事件。'],
  primaryOther: ['The primary is now {primary} instead of {to}. The events show why.', '主库现为 {primary}，而不是 {to}，原因见事件。'],
  commitsWait: [
    'Group {group} has no spare replica: its commits will wait while none can confirm them.',
    '组 {group} 没有多余的备库：没有备库能确认提交时，提交会等待。',
  ],
  doSwitchover: ['Switch over', '主备切换'],
  doSwitchoverText: [
    '{primary} stops accepting writes. Once the replica has caught up, it is promoted and takes over the VIP.|' +
      'Clients are disconnected briefly. No acknowledged write is lost, except for data that does not replicate if you force it or have declared it disposable.',
    '{primary} 停止接受写入；备库追平后被提升为主库并接管 VIP。|客户端会短暂断开；已确认的写入不会丢失，但在强制执行或已声明为可丢弃时，不参与复制的数据会丢失。',
  ],
  forceSwitchover: ['Force: lose unlogged tables and replication slots, and accept different settings', '强制：丢弃 unlogged 表的数据和复制槽，并接受参数差异'],
  forceMaintain: ['Force: accept an outage, and lose unlogged tables and replication slots', '强制：接受服务中断，并丢弃 unlogged 表的数据和复制槽'],
  forceRestart: ['Force: empty MEMORY tables', '强制：清空 MEMORY 表'],
  doFailover: ['Fail over', '故障切换'],
  doFailoverText: [
    '{primary} is fenced and a replica is promoted.|Clients are disconnected and open transactions are rolled back.',
    '隔离 {primary}，并将一个备库提升为主库。|客户端会断开，未提交的事务将回滚。',
  ],
  failoverSync: ['Only a replica that has every acknowledged transaction can be promoted.', '只有拥有全部已确认事务的备库才能接管。'],
  failoverAsync: ['The group is asynchronous: transactions that the new primary has not received are lost.', '该组为异步复制：新主库尚未收到的数据将丢失。'],
  doRestart: ['Rolling restart', '滚动重启'],
  doRestartText: [
    'The servers of {group} restart one by one, replicas first.|' +
      'The primary is switched over, or restarts in place to keep unreplicated data or to lower a limit, which disconnects clients once.|' +
      'The rolling restart stops if a server fails to start.',
    '组 {group} 的实例逐个重启，备库在前。|主库先做主备切换再重启，或为保留不参与复制的数据、调低参数而原地重启，客户端会断开一次。|若有实例启动失败，滚动重启即中止。',
  ],
  restartLeft: ['Still to restart: {left}', '尚待重启：{left}'], restartDone: ['All servers have restarted.', '所有实例均已重启。'],
  restartStopped: ['The rolling restart has stopped: {why}', '滚动重启已中止：{why}'],
  doReinit: ['Reinitialize replica', '重新初始化备库'],
  doReinitText: [
    'The server on the selected node is stopped, and its data is replaced once a new base backup is complete.|' +
      'Until then the group has one replica fewer.',
    '所选节点上的实例将停止，待新的基础备份完成后替换其数据。|在此期间该组少一个备库。',
  ],
  reinitDone: ['{node} has been reinitialized and is replicating.', '{node} 已重新初始化，正在复制。'],
  doPause: ['Pause', '暂停自动管理'],
  doPauseText: [
    'Automatic actions on {group} are suspended until it is resumed: there is NO FAILOVER if its primary fails.',
    '恢复之前，组 {group} 的自动操作全部暂停：主库故障时不会自动切换。',
  ],
  doResume: ['Resume', '恢复自动管理'], doResumeText: ['Automatic failover of {group} is enabled again.', '重新启用组 {group} 的自动故障切换。'],
  pauseDone: ['Group {name} is paused.', '组 {name} 已暂停。'], resumeDone: ['Group {name} is resumed.', '组 {name} 已恢复自动管理。'],
  doMaintain: ['Begin maintenance', '开始维护'],
  doMaintainText: [
    'The primaries, the leadership and the VIPs move away from {node}, which briefly interrupts their clients.|' +
      'Its replicas keep running, but are excluded from failover, and synchronous only if commits need them.',
    '{node} 上的主库、Leader 和 VIP 将转移到其他节点，客户端会短暂中断。|其备库继续运行，但不会被提升为主库，且只在提交需要时才作为同步备库。',
  ],
  shutdownRefusal: ['The cluster cannot do without this host now: {why}', '集群目前不能缺少此主机：{why}'],
  shutdownOutage: ['There will be an OUTAGE while this host is down: {why}', '此主机关机期间服务将中断：{why}'],
  shutdownReady: ['{name} may go down now.', '{name} 现在可以关机。'],
  shutdownNotYet: ['{name} must not go down yet: {why}', '{name} 暂时不能关机：{why}'],
  shutdownUnknown: ['{name} is in maintenance, but the leader does not say whether it may go down.', '{name} 已进入维护模式，但 Leader 未说明其能否关机。'],
  maintenanceEnded: ['{name} has left maintenance.', '{name} 已退出维护模式。'],
  doReturn: ['End maintenance', '结束维护'], doReturnText: ['{node} can run primaries again.', '{node} 可以重新担任主库。'],
  doBackup: ['Back up', '备份'],
  doBackupText: [
    'The store (cluster and application configuration) is written to a file on {leader}.|Managed databases are not included.',
    '将内置存储（集群与应用的配置）写入 {leader} 上的文件。|不含受管数据库。',
  ],
  backupDone: ['{path} on {node}, {size}', '{node} 上的 {path}，{size}'],
};

const languages = ['en', 'zh-CN'];
let language = Math.max(0, languages.indexOf(localStorage.getItem('mha-language') || (navigator.language.startsWith('zh') ? 'zh-CN' : 'en')));

export const languageName = () => languages[language];
export function otherLanguage() {
  language = 1 - language;
  localStorage.setItem('mha-language', languages[language]);
}

/* A text with its {names} filled in. */
export const t = (key, values = {}) => texts[key][language].replace(/\{(\w+)\}/g, (_, name) => values[name]);

/* A word of the API that may be one that this page does not know. */
export const word = (key, prefix = '') => texts[prefix + key] ? t(prefix + key) : key;

const isChinese = () => languageName() === 'zh-CN';

/* A reason or an event of the API. */
export const message = (text, source) => text && isChinese() ? toChinese(text, source) : text;

/* What an alert rule's name means, for a reader who may not read English. */
export const alertTitle = rule => isChinese() && alertTitles.has(rule) ? `${alertTitles.get(rule)} ` : '';

const units = [['second', 1], ['minute', 60], ['hour', 3600], ['day', 86400], ['month', 30 * 86400], ['year', 365 * 86400]];

/* "3 hours", "3 小时" */
export function age(ms) {
  const seconds = Math.max(0, ms / 1000);
  const [unit, size] = units.findLast(([, s]) => seconds >= 2 * s) || units[0];
  return new Intl.NumberFormat(languageName(), { style: 'unit', unit, unitDisplay: 'long', maximumFractionDigits: 0 }).format(Math.floor(seconds / size));
}

/* Rounded down, like the sizes in the API's texts. */
export function bytes(n) {
  let i = 0;
  for (; n >= 1024 && i < 4; i++) n /= 1024;
  return `${n < 10 && i > 0 ? (Math.floor(10 * n) / 10).toFixed(1) : Math.floor(n)} ${['B', 'KB', 'MB', 'GB', 'TB'][i]}`;
}

/* Replication lag in the engine's unit. */
export const lagText = (engine, n) => ['mysql', 'mariadb'].includes(engine) ? t(n === 1 ? 'transactionsOne' : 'transactions', { n }) : bytes(n);

export const duration = ms => ms < 1000 ? `${Math.round(ms)} ms` : ms < 60000 ? `${(ms / 1000).toFixed(ms < 10000 ? 2 : 1)} s` : age(ms);

/* The time, and the day unless it is today. */
export function time(when) {
  const date = new Date(when), isToday = date.toDateString() === new Date().toDateString();
  const day = isToday ? {} : { month: 'short', day: 'numeric' };
  return date.toLocaleString(languageName(), { ...day, hour: '2-digit', minute: '2-digit', second: '2-digit', hour12: false });
}
