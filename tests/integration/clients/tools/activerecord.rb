require 'active_record'

ActiveRecord::Base.establish_connection(adapter: 'postgresql', database: ENV['PGDATABASE'])
ActiveRecord::Migration.verbose = false
db = ActiveRecord::Base.connection

class Create < ActiveRecord::Migration[6.1]
  def change
    execute "CREATE TYPE power AS ENUM ('on', 'off')"
    create_table :hosts, comment: 'machines' do |t|
      t.string :name, null: false, limit: 20, index: { unique: true }
      t.inet :ip
      t.cidr :net
      t.macaddr :mac
      t.interval :every
      t.jsonb :doc, default: {}
      t.string :tags, array: true, default: []
      t.timestamps
    end
    create_table :vms do |t|
      t.references :host, foreign_key: { on_delete: :cascade }
      t.string :cpu
      t.boolean :up, default: true
      t.column :power, :power, default: 'off'
    end
  end
end

class Alter < ActiveRecord::Migration[6.1]
  def change
    change_column :vms, :cpu, :integer, using: 'cpu::integer'
    add_column :vms, :price, :decimal, precision: 8, scale: 2, default: 0
    rename_column :vms, :up, :running
    change_column_null :vms, :running, false, true
    rename_table :vms, :guests
  end
end

class Host < ActiveRecord::Base
  has_many :guests
  attribute :every, :interval
end

class Guest < ActiveRecord::Base
  belongs_to :host
end

migrations = [Create.new('Create', 1), Alter.new('Alter', 2)]
%w[migrate alter].each.with_index(1) do |step, version|
  ActiveRecord::Migrator.new(:up, migrations, db.schema_migration, version).migrate
  puts "#{step} #{db.tables.sort}"
end

host = Host.create!(name: 'h1', ip: '10.0.0.1', net: '10.0.0.0/8', mac: '0800.2B01.0203', every: 90.minutes, doc: { a: 1 }, tags: %w[a b],
                    created_at: Time.utc(2024, 2, 29))
host.with_lock { host.guests.create!(cpu: 2, price: 1.5).update!(power: 'on') }
puts "crud #{host.reload.attributes.except('updated_at')} #{Guest.joins(:host).where(power: 'on', hosts: { ip: '10.0.0.1' }).map(&:attributes)}"
begin
  Host.create!(name: 'h1')
rescue ActiveRecord::RecordNotUnique
  puts 'crud duplicate'
end

Guest.insert_all((1..1000).map { |n| { host_id: host.id, cpu: n } })
db.reset_pk_sequence!('guests')
puts "bulk #{Guest.group(:power).order(:power).sum(:cpu)} #{Guest.create!.id}"

%w[hosts guests].each do |table|
  db.columns(table).each { |c| puts "introspect #{[c.name, c.type, c.sql_type, c.default, c.default_function, c.null]}" }
  puts "introspect #{db.primary_key(table)} #{db.table_comment(table)} #{db.indexes(table).map { |i| [i.name, i.columns, i.unique] }}"
  puts "introspect #{db.foreign_keys(table).map(&:to_a)}"
end
