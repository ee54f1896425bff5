-- The lived-in database of MariaDB and MySQL. tests/lib/livedin.py adds the settings and more rows.
-- Only MariaDB runs the comments that begin with M!, and only MySQL those that begin with !80000.
CREATE DATABASE `old shop's` CHARACTER SET gbk;
CREATE TABLE `old shop's`.客户 (name varchar(20) PRIMARY KEY, city varchar(20) CHARACTER SET latin1);
INSERT INTO `old shop's`.客户 VALUES ('张三', 'Köln'), ('李四', 'Malmö');

CREATE DATABASE shop;
USE shop;
CREATE ROLE staff;
GRANT ALL ON shop.* TO staff;
CREATE USER ann IDENTIFIED BY 'secret' WITH MAX_USER_CONNECTIONS 7;
GRANT staff TO ann;
GRANT SELECT, INSERT, TRIGGER, EVENT ON shop.* TO ann;
SET DEFAULT ROLE staff /*M! FOR */ /*!80000 TO */ ann;
CREATE USER replicator IDENTIFIED BY 'the user''s own';
GRANT REPLICATION SLAVE ON *.* TO replicator;

CREATE TABLE Customers (name varchar(20) PRIMARY KEY, notes text, profile json, photo blob, FULLTEXT (notes)) ROW_FORMAT = COMPRESSED;
INSERT INTO Customers VALUES ('Müller', 'pays late 🐌', '{"a": [1]}', x'00ff'), ('Åsa', repeat('long ', 3000), NULL, NULL);
/*!80000 CREATE TABLESPACE general */;
CREATE TABLE Orders (
    id int AUTO_INCREMENT PRIMARY KEY,
    customer varchar(20) DEFAULT 'Müller',
    stage enum('open', 'paid') DEFAULT 'open',
    placed timestamp NULL,
    day date AS (date(placed)) STORED,
    twice int AS (length(customer) * 2) VIRTUAL,
    KEY (day), KEY (twice), FOREIGN KEY (customer) REFERENCES Customers (name)
) /*!80000 TABLESPACE general */;
CREATE DEFINER = ann VIEW daily AS SELECT day, count(*) AS orders FROM Orders GROUP BY day;
CREATE FUNCTION tidy(t text) RETURNS text DETERMINISTIC RETURN trim(t);
CREATE TABLE audit (id int) PARTITION BY HASH (id) PARTITIONS 2;
CREATE DEFINER = ann TRIGGER audit AFTER INSERT ON Orders FOR EACH ROW INSERT INTO audit VALUES (NEW.id);
CREATE TABLE carts (id int PRIMARY KEY) ENGINE = MEMORY;
CREATE TABLE payments (id char(36) PRIMARY KEY);

/*M! CREATE SEQUENCE invoices START WITH 1000 INCREMENT BY 10 */;
/*M! CREATE TABLE in_aria (invoice int PRIMARY KEY) ENGINE = Aria */;
/*M! CREATE TABLE in_myisam (invoice int PRIMARY KEY) ENGINE = MyISAM */;
/*M! CREATE TABLE prices (id int PRIMARY KEY, price int) WITH SYSTEM VERSIONING */;
/*M! INSERT INTO prices VALUES (1, 1) */;

-- Each run of an event records its server, in this database and in another one.
CREATE TABLE ticks (id char(36) PRIMARY KEY, server text);
CREATE TABLE visits (server text) ENGINE = FEDERATED CONNECTION = 'mysql://visitor@10.77.0.50:3306/outside/visits';
CREATE DEFINER = ann EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ticks VALUES (uuid(), concat(@@hostname, ' ', @@datadir));
CREATE EVENT retired ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM audit;
DELIMITER //
CREATE EVENT visit ON SCHEDULE EVERY 1 SECOND DO BEGIN
    SET sql_log_bin = 0;
    INSERT INTO visits VALUES (concat(@@hostname, ' ', @@datadir));
END//
